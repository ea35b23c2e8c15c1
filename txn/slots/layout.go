package slots

import (
	"errors"
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

var (
	// ErrMoving means that entries are missing. They come when a move ends, or from another node.
	ErrMoving = errors.New("hash slots are moving between shards")
	// ErrRemoved means that a time is before the last move of a shard that no longer exists.
	ErrRemoved = errors.New("a shard that had keys at that time has been removed")
)

// nobody owns a slot that no entry names, or more than one.
const nobody = math.MaxUint16

// Layout is what somebody knows about the owners of all slots. It never changes, and any goroutine
// may use it. It can be outdated, so each request names [Layout.Version] of its shard.
type Layout struct {
	bootstrap topology.Map
	entries   []Entry  // by shard
	owners    []uint16 // by slot; nil while the bootstrap map holds
	owned     Set      // the slots with exactly one owner
}

// NewLayout returns the layout of a cluster that has had so many shards, removed ones included.
func NewLayout(bootstrap topology.Map, shards int, known Entries) *Layout {
	l := &Layout{bootstrap: bootstrap, owned: All()}
	for g := range wire.ShardID(max(shards, int(bootstrap.Shards))) {
		l.entries = append(l.entries, known.Of(bootstrap, g))
	}
	if len(known) == 0 {
		return l
	}
	var named, twice Set
	for _, f := range l.entries {
		twice = twice.Union(named.Intersect(f.Slots))
		named = named.Union(f.Slots)
	}
	l.owned, l.owners = named.Minus(twice), slices.Repeat([]uint16{nobody}, topology.Slots)
	for _, f := range l.entries {
		for _, r := range f.Slots.Minus(twice) {
			for slot := r.From; slot < r.To; slot++ {
				l.owners[slot] = uint16(f.Shard)
			}
		}
	}
	return l
}

// Bootstrap returns the map with which the cluster was bootstrapped.
func (l *Layout) Bootstrap() topology.Map { return l.bootstrap }

// Shards returns a number above that of every shard.
func (l *Layout) Shards() int { return len(l.entries) }

// Entry returns the entry about a shard.
func (l *Layout) Entry(g wire.ShardID) Entry {
	if int64(g) >= int64(len(l.entries)) {
		return Entry{Shard: g}
	}
	return l.entries[g]
}

// Version returns the ownership version of a shard.
func (l *Layout) Version(g wire.ShardID) wire.Op {
	if int64(g) >= int64(len(l.entries)) {
		return 0
	}
	return l.entries[g].Version
}

// Of returns the owner of a key. It returns false if that is not known, because the key moves.
func (l *Layout) Of(key []byte) (wire.ShardID, bool) {
	if l.owners == nil {
		return wire.ShardID(l.bootstrap.Of(key)), true
	}
	if g := l.owners[topology.SlotOf(key)]; g != nobody {
		return wire.ShardID(g), true
	}
	return 0, false
}

// Complete reports whether each slot has one owner.
func (l *Layout) Complete() bool { return l.owned.Count() == topology.Slots }

// Owners returns the shards that own some slots, in ascending order, or [ErrMoving].
func (l *Layout) Owners(of Set) ([]wire.ShardID, error) { return l.OwnersSince(of, math.MaxInt64) }

// OwnersSince returns the shards that may have owned some slots at a positive commit time or later,
// in ascending order. The error is [ErrMoving] or [ErrRemoved]. With the latter it also returns the
// shards that still exist.
func (l *Layout) OwnersSince(of Set, time int64) (shards []wire.ShardID, err error) {
	if len(of.Minus(l.owned)) > 0 {
		return nil, ErrMoving
	}
	moved := slices.ContainsFunc(l.entries, func(f Entry) bool { return f.Changed >= time && f.Slots.Overlaps(of) })
	for _, f := range l.entries {
		switch former := moved && f.Changed >= time; {
		case former && l.lacksSource(f):
			return nil, ErrMoving
		case former && f.Removed:
			err = ErrRemoved
		case former || f.Slots.Overlaps(of):
			shards = append(shards, f.Shard)
		}
	}
	return shards, err
}

// lacksSource reports whether a shard has taken slots by a move of which the source's entry knows
// nothing. If slots have left a shard and returned, nothing else shows where they have been.
func (l *Layout) lacksSource(f Entry) bool {
	return slices.ContainsFunc(f.Sources, func(s Source) bool { return l.Version(s.Shard) < s.Version })
}
