package coordinator

import (
	"bytes"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/route"
)

// Page requests one page of a scan from one shard. The coordinator sets Nonce, Ownership, Asks and
// Small.
type Page struct {
	Shard wire.ShardID
	// Replica is the replica whose copy is read, if Copy is set. Otherwise the leader answers.
	Replica wire.ReplicaID
	txn.ScanRequest
}

// Scan is a request for pages.
type Scan struct {
	Pages []Page
	// ConfirmLater and Turn are the same as in [txn.ReadOptions].
	ConfirmLater bool
	Turn         uint64
}

// Scan requests pages, at most one from each shard. The completion contains them in the same order.
// All shards hold keys of every range. So the caller asks all of them, merges the pages, and
// requests the next page of a shard when it has reached the end of the last one.
//
// If all pages are linearizable, the completion may be [ReadResult.Consistent]. A transaction that
// reads nothing but these pages then needs no validation, see pageIsCurrent.
func (c *Coordinator) Scan(now wire.Time, token uint64, s Scan) {
	defer c.check()
	if !c.admit(token, c.limitFor(false).callers) {
		return
	}
	rd, pages := &read{token: token, confirmLater: s.ConfirmLater, began: c.ticks.now}, s.Pages
	rd.ReadResult = ReadResult{Pages: make([]txn.ScanReply, len(pages)), Consistent: true}
	for i := range pages {
		req := c.addRequest(rd, wire.KindScan, pages[i].Shard)
		if pages[i].Copy {
			req.Shard = route.OnlyReplica(Target{Shard: pages[i].Shard, Replica: pages[i].Replica})
		}
		body := pages[i].ScanRequest
		body.Nonce, body.Ownership, body.Asks = req.nonce, req.version, false
		body.Small, body.Restore = c.cfg.countsAsSmall(token), c.restore
		if body.Time != 0 || body.Copy {
			rd.Window = fastpath.At(body.Time)
		} else {
			body.Asks = c.asks(now, req, body.Linearizable, len(body.Start)+len(body.End)+len(body.Equal))
		}
		req.Body = txn.ScanRequestBody.Append(req.Body, &body)
		rd.Consistent = rd.Consistent && body.Linearizable // callers rely on it only for a first read
		req.slots = append(req.slots, i)
	}
	c.sendRead(now, rd, ResultValues)
}

func (c *Coordinator) onPage(now wire.Time, from Target, body []byte) {
	var r txn.ScanReply
	if txn.ScanReplyBody.DecodeShared(bytes.Clone(body), &r) != nil { // one copy for all pairs
		c.ignore(IgnoredMalformed)
		return
	}
	req := c.requestOf(wire.KindScan, r.Nonce, from)
	if req == nil {
		return
	}
	ok, confirmed := c.accepts(now, req, from, wire.KindScanReply, body, r.Terms)
	if !ok {
		return
	}
	rd := req.read
	if rd.Pages == nil {
		c.onFormerValue(now, from, req, &r)
		return
	}
	rd.Pages[req.slots[0]] = r
	rd.Consistent = rd.Consistent && pageIsCurrent(&r, req.known, len(rd.Pages) == 1)
	if !r.Linearizable && r.Clock == 0 { // it does not say when its keys have changed
		r.Changed = r.At.Op
	}
	if req.Shard == req.shard.route { // a copy may still await a rollback
		c.ticks.learn(req, confirmed && r.Linearizable, age{r.At.Op, r.Changed, r.Written, r.Clock})
	}
	c.answered(now, req, from, ResultValues)
}

// pageIsCurrent reports whether a page shows the moment that all pages of its call share. known is
// an op that its shard had applied before the call began.
//
// A linearizable page has all writes that were acknowledged before the call, whoever leads. If it
// is alone, that is enough. Several pages share the moment at which the call began, if the part
// that each one covers has not changed between known and its answer:
//
//   - No key was added, written or deleted. Changed includes the tombstones in that part, which
//     expired keys leave too, and the last tombstone that the shard has removed anywhere.
//   - No transaction is seen in part. If one page shows it, it was committed before the call, so it
//     had voted at all of its shards. Each of them has either applied it, or still holds its locks,
//     and a page ends before the first key that is locked for writing.
func pageIsCurrent(page *txn.ScanReply, known wire.Op, alone bool) bool {
	changes := txn.ReadReply{Applied: page.At.Op, Changed: page.Changed}
	return page.Linearizable && (alone || unchangedSince(known, &changes))
}
