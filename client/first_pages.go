package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/anodekv/anode/client/private"
	"github.com/anodekv/anode/txn/coordinator"
)

// A page can have one value of any size. So the first call asks for fewPages, and the next ones for
// up to manyPages if those were small.
const fewPages, manyPages = 16, 100

// firstPages has cursors with their first pages, by their options without a limit. They never move:
// a scan takes a copy, and its transaction validates what that has passed.
type firstPages map[ScanOptions]*cursor

func (t linkedTxn) PrefetchPages(ctx context.Context, rest []private.Scan, limit int) error {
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

func (t linkedTxn) HasPage(opts private.Scan) (fetched, enough bool) {
	cur := t.bulk.firstPages[unlimited(opts)]
	return cur != nil, cur != nil && !slices.ContainsFunc(cur.shards, func(s shardCursor) bool {
		return s.more && (opts.Limit <= 0 || len(s.pairs) < opts.Limit)
	})
}

func unlimited(o ScanOptions) ScanOptions {
	o.Limit = 0
	return o
}

// openCursor returns a cursor at the beginning of a range.
func (t *Txn) openCursor(opts *ScanOptions) (*cursor, error) {
	if cur := t.bulk.firstPages[unlimited(*opts)]; cur != nil {
		return cur.clone(), nil
	}
	return t.c.newCursor(opts, t.readTime)
}

// prefetchPages gives up if slots move meanwhile.
func (t *Txn) prefetchPages(ctx context.Context, scans []private.Scan) error {
	var pages []coordinator.Page
	var cursors []*cursor
	layout, confirms := t.c.conn.Layout(), t.confirmsStep()
	for i := range scans {
		cur, err := t.c.newCursor((*ScanOptions)(&scans[i]), t.readTime)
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
	replies, shown, err := t.c.pages(ctx, layout, pages, t.pageOptions())
	if err != nil {
		return err
	}
	t.keepVersions(shardsOf(pages...))
	if t.bulk.firstPages == nil {
		t.bulk.firstPages = firstPages{}
	}
	bytes := 0
	for i, cur := range cursors {
		for j := range cur.shards {
			for _, pair := range replies[j].Pairs {
				bytes += aheadKeyBytes + len(pair.Key) + len(pair.Value)
			}
			cur.shards[j].add(&replies[j])
		}
		cur.rounds, replies = 1, replies[len(cur.shards):]
		cur.span, cur.doubt = shown.span, shown.doubt
		t.bulk.firstPages[unlimited(scans[i])] = cur
	}
	t.fetched += bytes
	return t.bulk.charge(bytes)
}
