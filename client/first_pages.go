package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/txn/coordinator"
)

// A page can have one value of any size. So the first call asks for fewPages, and the next ones for
// up to manyPages if those were small.
const fewPages, manyPages = 16, 100

// firstPages has cursors with their first pages, by their queries without a limit. They never move:
// a scan takes a copy, and its transaction validates what that has passed.
type firstPages map[extra.Query]*cursor

// PrefetchPages is [txnExtras.Prefetch] for the first pages of queries. Later queries that differ
// only in their limits begin with these pages.
func (t txnExtras) PrefetchPages(ctx context.Context, rest []extra.Query, limit int) error {
	for n := fewPages; len(rest) > 0 && t.fetched < limit; {
		part, before := rest[:min(n, len(rest))], t.fetched
		if err := t.prefetchPages(ctx, part); err != nil && !hasKind(err, errMoved) {
			return err
		}
		each := (t.fetched-before)/len(part) + 1
		rest, n = rest[len(part):], min((limit-t.fetched)/each+1, manyPages)
	}
	return nil
}

// HasPage reports whether the first page of a query is fetched, and whether it needs no other.
func (t txnExtras) HasPage(q extra.Query) (fetched, enough bool) {
	cur := t.bulk.firstPages[unlimited(q)]
	return cur != nil, cur != nil && !slices.ContainsFunc(cur.shards, func(s shardCursor) bool {
		return s.more && (q.Scan.Limit <= 0 || len(s.pairs) < q.Scan.Limit)
	})
}

func unlimited(q extra.Query) extra.Query {
	q.Scan.Limit = 0
	return q
}

// openCursor returns a cursor at the beginning of a query, with any prefetched pages.
func (t *Txn) openCursor(ctx context.Context, q *extra.Query) (cur *cursor, _ error) {
	if err := t.check(ctx, "scan", ""); err != nil {
		return nil, err
	}
	if err := t.setReadTime(ctx, "scan", ""); err != nil {
		return nil, err
	}
	cur, t.failed = t.cursorOf(q)
	if fetched := t.bulk.firstPages[unlimited(*q)]; fetched != nil && t.failed == nil {
		return fetched.withLimitOf(cur), nil
	}
	return cur, t.failed
}

// withLimitOf returns a copy whose next pages are large enough for the limit of another cursor.
func (c *cursor) withLimitOf(other *cursor) *cursor {
	d := c.clone()
	d.request.Limit, d.limited = other.request.Limit, other.limited
	for i := range d.shards {
		next := &d.shards[i].next
		next.Limit = max(next.Limit, d.request.Limit)
	}
	return d
}

// prefetchPages gives up if slots move meanwhile.
func (t *Txn) prefetchPages(ctx context.Context, queries []extra.Query) error {
	var pages []coordinator.Page
	var cursors []*cursor
	layout, confirms := t.c.conn.Layout(), t.confirmsStep()
	for i := range queries {
		cur, err := t.cursorOf(&queries[i])
		if err == nil {
			cur.request.Linearizable = confirms
			err = cmp.Or(t.contention.beforeScan(ctx, &t.buffer, cur), cur.place(ctx))
		}
		if err != nil || cur.layout != nil && cur.layout != layout {
			return err
		}
		for j := range cur.shards {
			pages = append(pages, cur.shards[j].next)
		}
		cursors = append(cursors, cur)
	}
	if len(pages) == 0 {
		return nil
	}
	defer t.contention.turn.resume(t.contention.turn.pause())
	replies, shown, err := t.c.pages(ctx, layout, t.scanAhead(pages))
	if err != nil {
		return err
	}
	t.keepVersions(shardsOf(pages...))
	if t.bulk.firstPages == nil {
		t.bulk.firstPages = firstPages{}
	}
	bytes := 0
	for i, cur := range cursors {
		bytes += 2 * len(queries[i].Value)
		for j := range cur.shards {
			for _, pair := range replies[j].Pairs {
				bytes += aheadKeyBytes + len(pair.Key) + len(pair.Value)
			}
			cur.add(&cur.shards[j], &replies[j])
		}
		cur.rounds, replies = 1, replies[len(cur.shards):]
		cur.window, cur.doubt = shown.window, shown.doubt
		t.bulk.firstPages[unlimited(queries[i])] = cur
	}
	t.fetched += bytes
	return t.bulk.charge(bytes)
}
