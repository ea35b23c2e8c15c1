package client

import (
	"context"
	"slices"
	"sort"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
)

const (
	// aheadAfter is the number of small reads after which a transaction reads ahead.
	aheadAfter = 1024
	// aheadFactor is how many keys it may read ahead for each small read, and aheadBytes bounds
	// their memory. A page counts as at least aheadPageKeys.
	aheadFactor   = 32
	aheadPageKeys = 64
	aheadBytes    = 64 << 20
	// aheadKeyBytes is about the memory of such a key, without its name and value.
	aheadKeyBytes = 128
)

// readAhead saves the round trips of a transaction that reads very many keys one by one. It fetches
// a page of the keys that follow a missing one. The transaction takes from it what a read at that
// time would have returned, so its commit validates only the keys that it has asked for.
type readAhead struct {
	layout *slots.Layout
	// covered has the ranges of the pages of each shard, in order. values has their keys.
	covered     map[wire.ShardID][]txn.Range
	values      map[string]txn.Value
	keys, bytes int
	shown       shown // by all of its answers
}

// takeAhead reads keys from pages if the transaction reads ahead, and returns the others.
func (t *Txn) takeAhead(ctx context.Context, keys []string) ([]string, error) {
	if t.bulk.meter == nil || len(keys) > maxUnindexed {
		return keys, nil
	}
	if t.bulk.smallReads++; t.bulk.smallReads <= aheadAfter {
		return keys, nil
	}
	if err := t.contention.beforeRead(ctx, &t.buffer, keys); err != nil {
		return nil, err
	}
	if l := t.c.conn.Layout(); t.at != 0 && l.ChangedSince(int64(t.at)) {
		return keys, nil
	} else if t.bulk.ahead == nil || t.bulk.ahead.layout != l {
		t.bulk.ahead = &readAhead{layout: l, covered: map[wire.ShardID][]txn.Range{}, values: map[string]txn.Value{}}
	}
	for a := t.bulk.ahead; len(keys) > 0 && a == t.bulk.ahead; keys = keys[1:] {
		v, ok, err := a.get(ctx, t, keys[0])
		if err != nil && !hasKind(err, errMoved, ErrDenied, ErrTooLarge) {
			return nil, err
		}
		if !ok {
			break
		}
		if err := t.bulk.charge(t.recordRead(keys[0], &v, a.layout, shown{})); err != nil {
			return nil, err
		}
		switch again, err := t.consistency.admit(ctx, t, a.shown, nil); {
		case err != nil:
			return nil, err
		case again:
			return keys, nil
		}
	}
	return keys, nil
}

// get returns what a page says about a key. It fetches one if the earlier ones were of enough use.
func (a *readAhead) get(ctx context.Context, t *Txn, key string) (v txn.Value, ok bool, err error) {
	g, owned := a.layout.Of([]byte(key))
	if v, ok = a.values[key]; ok || !owned {
		return v, ok, nil
	}
	ranges := a.covered[g]
	i := sort.Search(len(ranges), func(i int) bool { return string(ranges[i].Start) > key })
	if i > 0 && ranges[i-1].Covers([]byte(key)) {
		return txn.Value{At: ranges[i-1].At}, true, nil
	}
	if a.keys > aheadFactor*(t.bulk.smallReads-aheadAfter) || a.bytes >= aheadBytes {
		return v, false, nil
	}
	page := coordinator.Page{Shard: g, ScanRequest: txn.ScanRequest{Start: []byte(key), Limit: txn.MaxReadKeys, Time: t.at, TimeOfDay: t.timeOfDay}}
	if i < len(ranges) {
		page.End = ranges[i].Start
	}
	covered, err := a.fetch(ctx, t, &page)
	if err != nil || !covered.Covers(page.Start) {
		a.bytes = aheadBytes // no further pages
		return v, false, err
	}
	a.covered[g] = slices.Insert(ranges, i, covered)
	return a.get(ctx, t, key)
}

// fetch fetches a page, and reads its keys, because a page does not have their versions. Without
// memory for them it returns an empty range.
func (a *readAhead) fetch(ctx context.Context, t *Txn, page *coordinator.Page) (txn.Range, error) {
	none := txn.Range{Start: page.Start, End: page.Start}
	replies, answer, err := t.c.pages(ctx, a.layout, t.scanAhead([]coordinator.Page{*page}))
	if err != nil {
		return none, err
	}
	a.shown = a.shown.and(answer)
	t.keepVersions(shardsOf(*page)) // it may later say that a key is absent
	keys, covered := make([]string, len(replies[0].Pairs)), replies[0].Covered(&page.ScanRequest)
	for i, pair := range replies[0].Pairs {
		keys[i] = string(pair.Key)
	}
	if a.keys += max(len(keys), aheadPageKeys); len(keys) == 0 {
		return covered, nil
	}
	k, err := t.c.read(ctx, "get", t.readOptions(), keys...)
	if err != nil {
		return none, err
	}
	defer t.c.conn.Release(k)
	a.shown = a.shown.and(shownBy(&k.Done))
	bytes := 0
	for i, key := range keys {
		bytes += aheadKeyBytes + len(key) + len(k.Done.Values[i].Value)
	}
	if room := t.bulk.charge(bytes) == nil; !room || k.Layout != a.layout {
		return none, nil
	}
	for i, key := range keys {
		a.values[key] = k.Done.Values[i]
	}
	a.bytes += bytes
	return covered, nil
}
