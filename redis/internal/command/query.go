package command

import (
	"iter"
	"math"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
)

// This file asks the shards for ranges of the elements of a collection.

// rangeOf returns the scan of the elements from start up to end. A limit of 0 is none.
func (o *collection) rangeOf(start, end string, reverse bool, limit int64) client.ScanOptions {
	return client.ScanOptions{
		Prefix: o.prefix, Start: o.elementKey(start), End: o.elementKey(end),
		Reverse: reverse, Limit: int(min(limit, math.MaxInt32)),
	}
}

// scan returns the suffixes and values of the elements from start up to end. A limit of 0 is none.
func (o *collection) scan(start, end string, reverse bool, limit int64) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		if !o.stored {
			return
		}
		opts := o.rangeOf(start, end, reverse, limit)
		opts.KeysOnly = o.namesOnly
		o.c.rehearseScan(extra.Query{Scan: opts})
		for pair, err := range o.pairs(opts) {
			check(err)
			if !yield(pair.Key[len(o.prefix):], pair.Value) {
				return
			}
		}
	}
}

// prefetch fetches the first pages of several scans in one round trip.
func (o *collection) prefetch(scans ...client.ScanOptions) {
	if !o.stored || o.preloaded() {
		return
	}
	tx := extra.Of(o.c.tx)
	queries := make([]extra.Query, len(scans))
	for i, scan := range scans {
		queries[i].Scan = scan
	}
	queries = slices.DeleteFunc(queries, func(q extra.Query) bool {
		fetched, _ := tx.HasPage(q)
		return fetched
	})
	switch r := o.c.rehearsal; {
	case len(queries) == 0:
	case r != nil:
		r.scans = append(r.scans, queries...)
		check(errUnread)
	default:
		check(tx.PrefetchPages(o.c.ctx, queries, maxLoadedBytes))
	}
}

// countAtShard lets the shard count the keys of an interval. It returns false if the shard would
// count hidden members, or would miss writes of the transaction.
func (z sortedSet) countAtShard(in interval) (n int64, counted bool) {
	if z.Index.Hides || z.preloaded() {
		return 0, false
	}
	of := z.rangeOf(in.start, in.end, false, 0)
	z.c.rehearseScan(extra.Query{Scan: of, Counts: true})
	n, counted, err := extra.Of(z.c.tx).CountUntouched(z.c.ctx, of)
	check(err)
	return n, counted
}

// suffixesWith returns the suffixes of those elements of a scan that have a value. The limit of the
// scan only says how many of them the caller will probably take.
func (o *collection) suffixesWith(value []byte, in client.ScanOptions) iter.Seq[string] {
	return func(yield func(string) bool) {
		o.c.rehearseScan(extra.Query{Scan: in, Searches: true, Value: string(value)})
		for key, err := range extra.Of(o.c.tx).Search(o.c.ctx, in, value) {
			check(err)
			if !yield(key[len(o.prefix):]) {
				return
			}
		}
	}
}
