// Package slots says which shard owns which hash slots. Shards, nodes and clients share it. The
// package does no I/O.
package slots

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

// Range is the slots From <= s < To.
type Range struct {
	From uint32 `json:"From"`
	To   uint32 `json:"To"`
}

// Set is a set of slots. Its ranges ascend, are not empty, and do not touch. The empty set is nil.
// No function changes a set, so copies share it.
type Set []Range

// Between returns the slots from <= s < to.
func Between(from, to uint32) Set {
	if from >= to {
		return nil
	}
	return Set{{from, to}}
}

// All returns all slots.
func All() Set { return Between(0, topology.Slots) }

// OfPrefix returns the slots of the keys with a prefix: one if it has a whole hash tag, or all.
func OfPrefix(prefix []byte) Set {
	if slot, ok := topology.SlotOfPrefix(prefix); ok {
		return Between(slot, slot+1)
	}
	return All()
}

// AtBootstrap returns the slots that a shard gets at the bootstrap. A later shard gets none.
func AtBootstrap(m topology.Map, g wire.ShardID) Set {
	if uint32(g) >= m.Shards {
		return nil
	}
	first := func(g uint32) uint32 { return (g*topology.Slots + m.Shards - 1) / m.Shards }
	return Between(first(uint32(g)), first(uint32(g)+1))
}

// Valid reports whether a decoded set has the form that all other methods expect.
func (s Set) Valid() bool {
	for i, r := range s {
		if r.From >= r.To || r.To > topology.Slots || i > 0 && r.From <= s[i-1].To {
			return false
		}
	}
	return true
}

// Has reports whether a slot is in the set.
func (s Set) Has(slot uint32) bool {
	i := sort.Search(len(s), func(i int) bool { return slot < s[i].To })
	return i < len(s) && s[i].From <= slot
}

// HasKey reports whether the slot of a key is in the set.
func (s Set) HasKey(key []byte) bool { return len(s) > 0 && s.Has(topology.SlotOf(key)) }

// Count returns the number of slots.
func (s Set) Count() (n int) {
	for _, r := range s {
		n += int(r.To - r.From)
	}
	return n
}

// Equal reports whether two sets have the same slots.
func (s Set) Equal(o Set) bool { return slices.Equal(s, o) }

// Union returns the slots that are in either set.
func (s Set) Union(o Set) (out Set) {
	all := slices.Concat(s, o)
	slices.SortFunc(all, func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	for _, r := range all {
		if n := len(out); n > 0 && r.From <= out[n-1].To {
			out[n-1].To = max(out[n-1].To, r.To)
		} else {
			out = append(out, r)
		}
	}
	return out
}

// Intersect returns the slots that are in both sets.
func (s Set) Intersect(o Set) (out Set) {
	for len(s) > 0 && len(o) > 0 {
		out = append(out, Between(max(s[0].From, o[0].From), min(s[0].To, o[0].To))...)
		if s[0].To < o[0].To {
			s = s[1:]
		} else {
			o = o[1:]
		}
	}
	return out
}

// Overlaps reports whether a slot is in both sets.
func (s Set) Overlaps(o Set) bool { return len(s.Intersect(o)) > 0 }

// Minus returns the slots that are not in the other set.
func (s Set) Minus(o Set) Set {
	var rest Set
	from := uint32(0)
	for _, r := range o {
		rest, from = append(rest, Between(from, r.From)...), r.To
	}
	return s.Intersect(append(rest, Between(from, topology.Slots)...))
}

// First returns the n lowest slots, or all if there are fewer.
func (s Set) First(n int) (out Set) {
	for _, r := range s {
		take := max(0, min(n, int(r.To-r.From)))
		out, n = append(out, Between(r.From, r.From+uint32(take))...), n-take
	}
	return out
}

// String lists the first and the last slot of each range, like "0-99,200".
func (s Set) String() string {
	parts := make([]string, len(s))
	for i, r := range s {
		if parts[i] = fmt.Sprint(r.From); r.To > r.From+1 {
			parts[i] += fmt.Sprintf("-%d", r.To-1)
		}
	}
	return cmp.Or(strings.Join(parts, ","), "none")
}
