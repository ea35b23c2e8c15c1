package client

import (
	"bytes"
	"context"
	"iter"

	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/txn"
)

// Counts and searches in a transaction. The shards look at the keys, and send only the result.

// cursorOf returns a cursor at the beginning of a query.
func (t *Txn) cursorOf(q *extra.Query) (*cursor, error) {
	opts := ScanOptions(q.Scan)
	filters := q.Searches && q.Value != "" && len(q.Value) <= txn.MaxEqualBytes
	if q.Searches && !filters { // the limit counts only the keys that are found
		opts.Limit = 0
	}
	cur, err := t.c.newCursor(&opts, t.readTime)
	if err != nil {
		return nil, err
	}
	cur.request.CountOnly = q.Counts
	if q.Counts { // only an ascending count passes whole leaves
		cur.reverse, cur.request.Reverse = false, false
	}
	if filters {
		cur.request.Equal = []byte(q.Value)
	}
	return cur, nil
}

// Count returns how many keys [Txn.Scan] would return, with the transaction's own writes and
// deletes. The commit validates the whole range, so a write of any of its keys is a conflict.
//
// The shards count, and send no keys. That usually takes one round trip if the range has up to a
// few thousand keys, or was counted before. Keys of the range that the transaction has written are
// read. With a Limit, Count scans the keys up to that number, and validates only those.
func (t *Txn) Count(ctx context.Context, of ScanOptions) (n int64, _ error) {
	of.KeysOnly = of.Limit > 0
	if of.Limit > 0 {
		if err := t.scan(ctx, &of, nil, func(Pair, error) bool { n++; return true }); err != nil {
			return 0, err
		}
		return n, nil
	}
	cur, err := t.openCursor(ctx, &extra.Query{Scan: of, Counts: true})
	if err != nil {
		return 0, err
	}
	if err := t.countStored(ctx, cur); err != nil {
		return 0, err
	}
	added, err := t.addedIn(ctx, rangeOf(cur))
	if err != nil {
		return 0, err
	}
	return cur.count + added, nil
}

// countStored lets the shards count the range of a cursor, which is validated like a scan.
func (t *Txn) countStored(ctx context.Context, cur *cursor) error {
	if err := t.beginScan(ctx, cur); err != nil {
		return err
	}
	if t.failed = cur.fetch(ctx); t.failed != nil { // without pairs it goes on to the end
		return t.failed
	}
	cur.ended = true
	t.recordPages(cur)
	return nil
}

// addedIn returns how many keys the transaction adds to a range, minus those that it deletes there.
func (t *Txn) addedIn(ctx context.Context, r keyRange) (added int64, _ error) {
	var written []string
	for i := range t.entries {
		if e := &t.entries[i]; e.written && r.start <= e.key && e.key < r.end {
			written = append(written, e.key)
		}
	}
	stored, err := t.fetchStored(ctx, written, false)
	for _, before := range stored {
		switch _, exists, why := t.find(before.Key).now(); {
		case why != 0:
			return 0, t.failWrite(t.failRead(ctx, "scan", before.Key, why))
		case exists && before.Value == nil:
			added++
		case !exists && before.Value != nil:
			added--
		}
	}
	return added, err
}

// CountUntouched is [Txn.Count] for a range in which the transaction has not read or written a key.
// Otherwise it does nothing, and returns false.
func (t txnExtras) CountUntouched(ctx context.Context, of ScanOptions) (n int64, counted bool, err error) {
	cur, err := t.openCursor(ctx, &extra.Query{Scan: of, Counts: true})
	if err != nil {
		return 0, false, err
	}
	if _, hasOwn := t.own.next(t.entries, cur); hasOwn || t.own.dropped {
		return 0, false, nil
	}
	if err := t.countStored(ctx, cur); err != nil {
		return 0, false, err
	}
	return cur.count, true, nil
}

// Search returns the keys of a scan that have a given value. The shards leave out the other keys.
// The limit only says how many keys the caller will probably take.
func (t txnExtras) Search(ctx context.Context, in ScanOptions, value []byte) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		cur, err := t.openCursor(ctx, &extra.Query{Scan: in, Searches: true, Value: string(value)})
		if err == nil {
			// The scan also shows the keys of the transaction, and is not always filtered.
			_, err = t.walk(ctx, &ScanOptions{}, &scanPart{cursor: cur}, func(p Pair, _ error) bool {
				return !bytes.Equal(p.Value, value) || yield(p.Key, nil)
			})
		}
		if err != nil {
			yield("", err)
		}
	}
}
