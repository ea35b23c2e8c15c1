package coordinator

import (
	"errors"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
)

// Old versions do not move. So a read of the past goes to the shard that had the key at that time.
// A layout does not say which one that was, only which ones it may have been. All of them scan the
// range of the key, and at most one shows it.

// askFormerOwners adds these scans for some keys of a read, and reports whether it goes on.
func (c *Coordinator) askFormerOwners(now wire.Time, rd *read, part *keyPart, q *txn.ReadOptions) bool {
	// The keys have one present owner, so they have the same candidates.
	shards, err := c.layout.OwnersSince(slots.OfKey(part.keys[0]), int64(q.Time))
	if errors.Is(err, slots.ErrRemoved) {
		cause := Cause{Group: part.shard, Reason: txn.ReasonTooOld, Detail: err.Error()}
		c.complete(Completion{Token: rd.token, Result: ResultRejected, Shard: part.shard, Cause: cause})
		return false
	}
	if err != nil {
		c.suspend(now, rd.token, noOwner)
		return false
	}
	for i, key := range part.keys {
		body := txn.ScanRequest{Start: key, End: txn.NextKey(key), Time: q.Time, TimeOfDay: q.TimeOfDay, Restore: c.restore}
		for _, shard := range shards {
			req := c.addRequest(rd, wire.KindScan, shard)
			body.Nonce, body.Ownership = req.nonce, req.version
			req.Body, req.slots = txn.ScanRequestBody.Append(req.Body, &body), append(req.slots, part.slots[i])
		}
	}
	return true
}

// onFormerValue handles the answer to such a scan.
func (c *Coordinator) onFormerValue(now wire.Time, from Target, req *request, page *txn.ScanReply) {
	if len(page.Pairs) > 0 {
		pair := &page.Pairs[0]
		req.read.Values[req.slots[0]] = txn.Value{Found: true, Value: pair.Value, Expires: pair.Expires, Version: pair.Version}
	} else if page.More { // it says nothing about the key
		c.ignore(IgnoredMalformed)
		return
	}
	c.answered(now, req, from, ResultValues)
}
