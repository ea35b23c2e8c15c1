package client

import (
	"context"
	"iter"
	"time"

	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/txn"
)

// ScanOptions select the keys of a scan. The zero value selects all keys, in ascending order.
type ScanOptions struct {
	// Prefix selects the keys that begin with it. Start and End select those that are not below
	// Start and are below End. Empty fields select all keys.
	Prefix, Start, End string
	// After continues a scan: it selects the keys that follow it in the scan's direction. That key
	// need not exist. For the next page, pass the last key of a page. For the page before it, pass
	// its first key, and turn Reverse around.
	After string
	// Limit is the maximum number of keys. Zero means no limit.
	Limit int
	// Reverse returns the keys in descending order.
	Reverse bool
	// KeysOnly leaves the values at the shards. A changed value still is a conflict.
	KeysOnly bool
}

// Pair is a key and its value, from a scan or a lookup. The value must not be changed.
//
// The values of one page of a scan share their memory, so one value keeps the whole page from being
// freed. To keep a few of many for long, copy them.
type Pair struct {
	Key   string
	Value []byte
	// Expires is when the key expires, see [Txn.Expires]. The zero time means never.
	Expires time.Time
	// Version names the value. It is 0 if the transaction has written the key itself.
	Version Version
}

// Scan returns the keys of a range in order, from all shards. It asks only one shard if the prefix,
// or what Start and End have in common, contains a whole hash tag:
//
//	for pair, err := range tx.Scan(ctx, client.ScanOptions{Prefix: "user/"}) {
//		if err != nil {
//			return err
//		}
//		...
//	}
//
// An error is the last element, and the commit fails with the same error. The scan shows the
// transaction's own writes and deletes. The loop may write ahead of its position. For keys that the
// transaction has read before, the scan shows the same values.
//
// Scan fetches the keys in pages while the loop runs. The commit validates the part of the range
// that the loop has reached, so there are no phantoms. If another transaction adds, changes or
// deletes a key there, the result is a conflict. [Client.Update] and [Client.View] protect the
// range in their next attempt. The renewals of a lock of package lock are no such change, if the
// transaction may write.
//
// The values of a page share their memory. To keep a few of many for long, copy them.
func (t *Txn) Scan(ctx context.Context, opts ScanOptions) iter.Seq2[Pair, error] {
	return func(yield func(Pair, error) bool) {
		if err := t.scan(ctx, &opts, nil, yield); err != nil {
			yield(Pair{}, err)
		}
	}
}

// scan yields the pairs of a range, with copies in place of their shards.
func (t *Txn) scan(ctx context.Context, opts *ScanOptions, copies []Copy, yield func(Pair, error) bool) error {
	cur, err := t.openCursor(ctx, &extra.Query{Scan: *opts})
	if err != nil {
		return err
	}
	kept := t.rescans.of(opts)
	if kept.serves(rangeOf(cur)) {
		return t.rescan(ctx, *opts, kept, rangeOf(cur), yield)
	}
	if t.contention.mustExtendFor(cur) {
		return t.scanInParts(ctx, *opts, rangeOf(cur), yield)
	}
	cur.copies = copies
	_, err = t.walk(ctx, opts, &scanPart{cursor: cur, kept: kept}, yield)
	return err
}

// walk yields the pairs of one cursor, and returns their number if it reaches the end.
func (t *Txn) walk(ctx context.Context, opts *ScanOptions, part *scanPart, yield func(Pair, error) bool) (n int, _ error) {
	cur := part.cursor
	defer cur.close()
	if !part.local {
		if err := t.beginScan(ctx, cur); err != nil {
			return 0, err
		}
	}
	for ; opts.Limit <= 0 || n < opts.Limit; n++ {
		pair, ok, err := t.next(ctx, part)
		if err != nil {
			return n, err
		}
		if opts.KeysOnly { // the transaction has values of its own
			pair.Value = nil
		}
		if !ok || !yield(pair, nil) {
			break
		}
	}
	part.keepRange()
	return n, nil
}

// beginScan makes a cursor one of the reads of the transaction.
func (t *Txn) beginScan(ctx context.Context, cur *cursor) error {
	cur.reader = t
	if t.contention.turn != nil {
		if t.failed = t.contention.beforeScan(ctx, &t.buffer, cur); t.failed != nil {
			return t.failed
		}
	}
	if t.validates() {
		if cur.rounds == 0 && t.confirmsStep() {
			cur.linearize()
		}
		t.recordScan(cur)
	}
	return cur.admit(ctx, shown{window: cur.window, doubt: cur.doubt}) // its pages may be prefetched
}

// next returns the next key, from the shards or from the transaction itself. Its own entries have
// precedence.
func (t *Txn) next(ctx context.Context, part *scanPart) (pair Pair, ok bool, err error) {
	cur := part.cursor
	for {
		if err := t.check(ctx, "scan", ""); err != nil {
			return Pair{}, false, err
		}
		stored, err := part.nextStored(ctx)
		if err != nil {
			t.failed = err
			return Pair{}, false, err
		}
		t.recordPages(cur)
		own, hasOwn := t.nextOwn(cur, stored)
		switch {
		case stored == nil && !hasOwn:
			cur.ended = true
			return Pair{}, false, nil
		case hasOwn && (stored == nil || !cur.before(stored.Key, []byte(own))):
			cur.pass(own)
			if stored != nil && string(stored.Key) == own {
				t.passStored(part, own, stored, t.find(own))
			}
			if err := t.fetch(ctx, "scan", own); err != nil {
				return Pair{}, false, err
			}
			value, exists, why := t.find(own).now()
			if why != 0 {
				return Pair{}, false, t.failWrite(t.failRead(ctx, "scan", own, why))
			}
			if exists {
				e := t.find(own)
				return Pair{own, value, t.c.timeOf(e.expiry()), e.shownVersion(stored, cur.request.KeysOnly)}, true, nil
			}
			t.own.drop(own)
		default:
			pair = Pair{string(stored.Key), stored.Value, t.c.timeOf(txn.Expiry(stored.Expires)), Version(stored.Version)}
			cur.pass(pair.Key)
			t.passStored(part, pair.Key, stored, nil)
			if !t.readOnly {
				cur.locks.note(pair.Key)
			}
			return pair, true, nil
		}
	}
}

// nextOwn returns the next key of an entry that a scan must pass. A dropped one counts only if it
// hides the next stored pair.
func (b *buffer) nextOwn(cur *cursor, stored *txn.Pair) (key string, ok bool) {
	key, ok = b.own.next(b.entries, cur)
	if b.own.dropped && stored != nil && (!ok || cur.before(stored.Key, []byte(key))) {
		if e := b.find(string(stored.Key)); e != nil {
			return e.key, true
		}
	}
	return key, ok
}

// Scan returns the keys of a range in order, with their values as of one instant. It is a
// transaction of its own and keeps all pairs in memory. For large ranges, set a Limit or use
// [Client.Snapshot].
//
// A scan that needs one page of each shard usually takes a single round trip. Like [Client.View] it
// needs a second one if it asks several shards, and one of the pages has changed since this client
// last read from its shard.
//
// The values share their memory, see [Pair].
func (c *Client) Scan(ctx context.Context, opts ScanOptions) ([]Pair, error) {
	var pairs []Pair
	err := c.run(ctx, "scan", true, func(ctx context.Context, tx *Txn) error {
		tx.consistency.unobserved = true
		pairs = pairs[:0]
		for pair, err := range tx.Scan(ctx, opts) {
			if err != nil {
				return err
			}
			pairs = append(pairs, pair)
		}
		return nil
	}, nil)
	if err != nil {
		return nil, err
	}
	return pairs, nil
}
