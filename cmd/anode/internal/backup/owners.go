package backup

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// claim is what the log of one shard says about its slots at a time.
type claim struct {
	slots.Entry
	released release
	// unsure: the shard has lost data, and does not know yet whether these slots have left it.
	unsure bool
}

// release is a move whose source has let go and still has the keys.
type release struct {
	slots  slots.Set
	move   wire.Op
	target wire.ShardID
	time   txn.Timestamp
}

func claimOf(id topology.ID, state *participant.Reader) claim {
	o := state.Ownership()
	return claim{
		Entry:    o.Entry(wire.ShardID(id)),
		released: release{o.Released(), o.Out.Number, o.Out.Target, o.Out.Time},
		unsure:   participant.SlotsInDoubt(o, state.Level(), state.Generation()),
	}
}

// until returns the claim at a time, from those before and after the entry that has passed it. The
// first commands of that entry may belong to the time.
func (c claim) until(at txn.Timestamp, after claim) claim {
	if r := after.released; len(r.slots) > 0 && r.time < at {
		c.Slots, c.released = c.Slots.Minus(r.slots), r
	}
	if txn.Timestamp(after.Changed) < at {
		c.Entry = after.Entry
	}
	return c
}

// assign returns the slots that a dump takes from each shard, and those that have no owner. The
// claim of a shard is nil if its backup lacks the time.
func assign(claims []*claim) (shares []slots.Set, orphans slots.Set) {
	shares, orphans = make([]slots.Set, len(claims)), slots.All()
	give := func(c *claim, claimed slots.Set) {
		shares[c.Shard] = shares[c.Shard].Union(claimed.Intersect(orphans))
		orphans = orphans.Minus(claimed)
	}
	known := slices.DeleteFunc(slices.Clone(claims), func(c *claim) bool { return c == nil })
	slices.SortStableFunc(known, func(x, y *claim) int { return cmp.Compare(y.Changed, x.Changed) })
	for _, c := range known {
		if !c.unsure {
			give(c, c.Slots)
		}
	}
	slices.SortStableFunc(known, func(x, y *claim) int { return cmp.Compare(y.released.time, x.released.time) })
	for _, c := range known {
		if !c.unsure && c.awaitsTarget(claims) {
			give(c, c.released.slots)
		}
	}
	if len(known) == len(claims) { // otherwise a missing shard may be the owner
		for _, c := range known {
			give(c, c.Slots)
		}
	}
	return shares, orphans
}

// awaitsTarget reports whether nobody can have written to the released slots. Only the target's log
// shows that: the source may hear of the end of the move much later.
func (c *claim) awaitsTarget(claims []*claim) bool {
	if int(c.released.target) >= len(claims) {
		return false
	}
	target := claims[c.released.target]
	return target != nil && !target.Removed && !target.Took(c.Shard, c.released.move)
}
