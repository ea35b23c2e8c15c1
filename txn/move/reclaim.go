package move

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
)

// Claim is what a shard says about its slots when one has lost data.
type Claim struct {
	Entry slots.Entry
	// Out is its move, if that is released.
	Out Outgoing
	// Unsure: it has lost data, too, so this describes an old copy. HasKeys: the copy is not empty.
	Unsure, HasKeys bool
	// Op and Clock describe its applied state. Shards is above the number of each shard that it
	// knows.
	Op     wire.Op
	Clock  txn.Timestamp
	Shards uint32
}

// Same reports whether no slot can have come or gone between two claims of a shard.
func (c *Claim) Same(later *Claim) bool {
	return c.Entry.Version == later.Entry.Version && c.Out.Released == later.Out.Released &&
		c.Unsure == later.Unsure && c.Op.Generation() == later.Op.Generation()
}

// Claims has the claims of all shards at one moment, by shard.
type Claims []Claim

// taken reports whether the target has taken the slots that a sure shard has released. An unsure
// target may have forgotten it. Then a later claim to any of the slots proves it.
func (all Claims) taken(source *Claim) bool {
	m, target := &source.Out, &all[source.Out.Target]
	later := func(c Claim) bool {
		return c.Entry.Slots.Overlaps(m.Slots) && (!c.Unsure || txn.Timestamp(c.Entry.Changed) > m.Time) ||
			c.Out.Slots.Overlaps(m.Slots) && c.Out.Time > m.Time
	}
	return target.Entry.Took(source.Entry.Shard, m.Number) || target.Unsure && slices.ContainsFunc(all, later)
}

// Decide returns the slots of an unsure shard. No shard with a lower number may be unsure. last
// returns the latest entry about a shard that the metadata has.
func (all Claims) Decide(self wire.ShardID, last func(wire.ShardID) slots.Entry) Own {
	own := Own{Slots: slots.All()}
	var unsure []*Claim
	for i := range all {
		c := &all[i]
		peer := Peer{Shard: c.Entry.Shard, Fence: c.Op}
		switch {
		case c.Unsure || c.Out.Released == 0:
		case !all.taken(c):
			own.Slots = own.Slots.Minus(c.Out.Slots) // the source sends them again
		case c.Out.Target == self:
			peer.Taken = c.Out.Released
		}
		if c.Entry.Shard != self {
			own.Peers = append(own.Peers, peer)
		}
		if own.Clock = max(own.Clock, c.Clock); c.Unsure {
			unsure = append(unsure, c)
		} else {
			own.Slots = own.Slots.Minus(c.Entry.Slots)
		}
	}
	if len(unsure) > 1 {
		own.Slots = share(own.Slots, self, unsure, last)
	}
	return own
}

// share divides free slots among unsure shards, and returns the part of one. A slot goes to the
// copy that had it last, or else where the metadata has it. The shard that decides last gets the
// rest.
func share(free slots.Set, self wire.ShardID, unsure []*Claim, last func(wire.ShardID) slots.Entry) (own slots.Set) {
	type wish struct {
		shard wire.ShardID
		slots slots.Set
		time  int64
	}
	var owned, others []wish
	for _, c := range unsure {
		g := c.Entry.Shard
		if c.HasKeys || c.Entry.Version != 0 {
			owned = append(owned, wish{g, c.Entry.Slots, c.Entry.Changed})
		}
		others = append(others, wish{g, c.Out.Slots, int64(c.Out.Time)}, wish{g, last(g).Slots, -1})
	}
	wishes := slices.Concat(owned, others) // a target wins against its source, which has the same time
	slices.SortStableFunc(wishes, func(a, b wish) int { return cmp.Compare(b.time, a.time) })
	for _, w := range wishes {
		if w.shard == self {
			own = own.Union(free.Intersect(w.slots))
		}
		free = free.Minus(w.slots)
	}
	return own
}
