package slots

import (
	"slices"

	"github.com/anodekv/anode/txn/topology"
)

// A read returns a position in the log of one shard. Only that shard can validate it, and only if
// it has seen all writes since. These functions say whether a read outlasts a change of the layout.

// OfKey returns the slot of a key.
func OfKey(key []byte) Set {
	slot := topology.SlotOf(key)
	return Between(slot, slot+1)
}

// OfKeys returns the slots of some keys.
func OfKeys(keys []string) Set {
	ranges := make(Set, len(keys))
	for i, key := range keys {
		slot := topology.SlotOf([]byte(key))
		ranges[i] = Range{slot, slot + 1}
	}
	return ranges.Union(nil) // it sorts and joins them
}

// Kept reports whether some slots have stayed with their owners ever since an earlier layout. If an
// owner has taken any slots meanwhile, these may have left and returned.
func (l *Layout) Kept(since *Layout, of Set) bool {
	return l == since || !slices.ContainsFunc(since.entries, func(was Entry) bool {
		had, now := was.Slots.Intersect(of), l.Entry(was.Shard)
		return len(had) > 0 && (len(had.Minus(now.Slots.Intersect(l.owned))) > 0 || !slices.Equal(was.Sources, now.Sources))
	})
}

// KeptKey reports whether the owner of a key can validate a read that was made in an earlier
// layout. A value that has left and returned has another position, so its validation fails.
func (l *Layout) KeptKey(since *Layout, key []byte, found bool) bool {
	was, _ := since.Of(key)
	now, known := l.Of(key)
	return known && now == was && (found || slices.Equal(since.Entry(was).Sources, l.Entry(now).Sources))
}

// ChangedSince reports whether any slot may have had another owner at a positive commit time, or
// later.
func (l *Layout) ChangedSince(time int64) bool {
	return l.owners != nil && slices.ContainsFunc(l.entries, func(f Entry) bool { return f.Changed >= time })
}
