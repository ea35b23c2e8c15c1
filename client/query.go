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
	if filters {
		cur.request.Equal = []byte(q.Value)
	}
	return cur, nil
}

// Count lets the shards count the keys of a range, which is validated like a scan. It does nothing
// and returns false if the transaction may have read or written a key there.
func (t txnExtras) Count(ctx context.Context, of ScanOptions) (n int64, counted bool, err error) {
	cur, err := t.openCursor(ctx, &extra.Query{Scan: of, Counts: true})
	if err != nil {
		return 0, false, err
	}
	if _, hasOwn := t.own.next(t.entries, cur); hasOwn || t.own.dropped {
		return 0, false, nil
	}
	if err := t.beginScan(ctx, cur); err != nil {
		return 0, false, err
	}
	if t.failed = cur.fetch(ctx); t.failed != nil { // without pairs it goes on to the end
		return 0, false, t.failed
	}
	cur.ended = true
	t.recordPages(cur)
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
