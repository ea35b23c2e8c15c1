package metadata

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// planSlots returns the wanted slots, by shard, with which n shards have equal shares. No other
// such plan moves fewer slots. It adds a shard only if all that exist are in use. The plan that is
// under way stays if it has n shards, so the same question gets the same answer.
func (d *Metadata) planSlots(n int) []slots.Set {
	if len(d.Staying()) == n && d.plannedSlots().Count() == topology.Slots {
		return d.Plan.Slots
	}
	var chosen []wire.ShardID
	for s := range d.Live() {
		chosen = append(chosen, s.ID)
	}
	largestFirst := func(a, b wire.ShardID) int {
		return cmp.Compare(d.SlotsOf(b).Slots.Count(), d.SlotsOf(a).Slots.Count())
	}
	slices.SortStableFunc(chosen[1:], largestFirst) // shard 0 stays
	plan := make([]slots.Set, len(d.Shards))
	for chosen = chosen[:min(n, len(chosen))]; len(chosen) < n; plan = append(plan, nil) {
		chosen = append(chosen, wire.ShardID(len(plan)))
	}
	slices.SortStableFunc(chosen, largestFirst) // the first ones get the slots that remain of the division
	share := func(i int) int { return (topology.Slots + n - 1 - i) / n }
	free := slots.All()
	for i, g := range chosen {
		plan[g] = d.SlotsOf(g).Slots.Intersect(free).First(share(i))
		free = free.Minus(plan[g])
	}
	for i, g := range chosen {
		plan[g] = plan[g].Union(free.First(share(i) - plan[g].Count()))
		free = free.Minus(plan[g])
	}
	if len(d.Plan.Slots) == 0 && !(&Metadata{Map: d.Map, Shards: d.Shards, Slots: d.Slots, Plan: Plan{Slots: plan}}).Resharding() {
		return nil // see [Metadata.SlotsPlanned]
	}
	return plan
}

// plannedSlots returns the slots that the plan gives to some shard.
func (d *Metadata) plannedSlots() (all slots.Set) {
	for g := range d.Plan.Slots {
		all = all.Union(d.WantedSlots(wire.ShardID(g)))
	}
	return all
}

// FinalSlots returns the slots that each shard owns when the plan is carried out. It includes the
// shards that the plan has yet to add.
func (d *Metadata) FinalSlots() []slots.Set {
	planned, final := d.plannedSlots(), make([]slots.Set, max(len(d.Shards), len(d.Plan.Slots)))
	for g := range wire.ShardID(len(final)) {
		final[g] = d.WantedSlots(g).Union(d.SlotsOf(g).Slots.Minus(planned))
	}
	return final
}

// Staying returns the shards that the cluster has when the plan is carried out. The others are
// removed, or will be when they have been empty for a while.
func (d *Metadata) Staying() (ids []wire.ShardID) {
	for g, final := range d.FinalSlots() {
		if g == 0 || len(final) > 0 || len(d.Plan.Slots) == 0 && !d.Resharded() {
			ids = append(ids, wire.ShardID(g))
		}
	}
	return ids
}

// Awaited returns the slots that the plan gives to a shard, and that it does not own yet.
func (d *Metadata) Awaited(id wire.ShardID) slots.Set {
	return d.WantedSlots(id).Minus(d.SlotsOf(id).Slots)
}

// Resharding reports whether slots have yet to move.
func (d *Metadata) Resharding() bool {
	for g := range d.Plan.Slots {
		if len(d.Awaited(wire.ShardID(g))) > 0 {
			return true
		}
	}
	return len(d.Slots) > 0 && !d.SlotLayout().Complete()
}
