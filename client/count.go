package client

import (
	"context"
)

// Count returns how many keys begin with a prefix, over all shards. An empty prefix counts all
// keys. If the prefix contains a whole hash tag, only one shard counts.
//
// Count is strictly serializable: the number is that of one moment during the call, the same for
// all shards. It includes every write that was acknowledged before the call. Count never conflicts
// with writers.
//
// The shards count in small steps, so that other requests need not wait. The time for a count grows
// with the number of keys. Like a [Client.Snapshot], it fails with [ErrTooOld] if it takes longer
// than the shards keep old values.
func (c *Client) Count(ctx context.Context, prefix string) (int64, error) {
	return observe(ctx, c, Op{Name: "count"}, func(ctx context.Context, _ *Result) (int64, error) {
		n, err := c.countPages(ctx, prefix)
		if e, ok := asError(err); ok {
			e.Op = "count"
		}
		return n, err
	})
}

// countPages counts the keys of a snapshot, because it takes several steps and keys change between
// them.
func (c *Client) countPages(ctx context.Context, prefix string) (int64, error) {
	for {
		cur, err := c.newCursor(&ScanOptions{Prefix: prefix}, readTime{})
		if err != nil {
			return 0, err
		}
		s, err := c.Snapshot(ctx)
		if err != nil {
			return 0, err
		}
		cur.request.CountOnly, cur.request.Time = true, s.at
		if err := cur.fetch(ctx); err == nil { // without pairs it goes on to the end
			return cur.count, nil
		} else if !c.lostByMove(err, s.at) {
			return 0, err
		}
	}
}
