package move

import (
	"iter"
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
)

// maxChanges bounds [Ownership.Changes].
const maxChanges = 1024

// Change says that a shard has gained or lost slots.
type Change struct {
	// Before is the version that the change has ended.
	Before wire.Op
	Slots  slots.Set
	Gained bool
	// Time is that of the Release, at the source and at the target. Up to that time the slots
	// belong to the source. Clocks differ, so only the times of changes of the same slot ascend.
	Time txn.Timestamp
	// Timestamp is what [Ownership.Timestamp] was.
	Timestamp txn.Timestamp
}

// Gain makes foreign slots the shard's own, by an op, for all times after a time.
func (o *Ownership) Gain(set slots.Set, op wire.Op, time txn.Timestamp) {
	o.Slots, o.Foreign = o.Slots.Union(set), o.Foreign.Minus(set)
	o.record(Change{Slots: set, Gained: true, Time: time}, op)
}

// Lose is the opposite of [Ownership.Gain].
func (o *Ownership) Lose(set slots.Set, op wire.Op, time txn.Timestamp) {
	o.Slots, o.Foreign = o.Slots.Minus(set), o.Foreign.Union(set)
	o.record(Change{Slots: set, Time: time}, op)
}

func (o *Ownership) record(c Change, op wire.Op) {
	c.Before, c.Timestamp = o.Version, o.Timestamp
	o.Version, o.Changed, o.Changes = op, max(o.Changed, c.Time), append(slices.Clip(o.Changes), c)
	if len(o.Changes) > maxChanges {
		o.Forgotten, o.Changes = max(o.Forgotten, o.Changes[0].Time), o.Changes[1:]
	}
}

// ValidThrough returns the last time for which a client that knows a version knows enough. It is
// negative if the shard does not remember the version.
func (o *Ownership) ValidThrough(version wire.Op) txn.Timestamp {
	through := txn.Timestamp(math.MaxInt64)
	if version == o.Version {
		return through
	}
	for _, c := range slices.Backward(o.Changes) {
		if through = min(through, c.Time); c.Before == version {
			return through
		}
	}
	return -1
}

// At returns the slots that the shard owned at a time after Forgotten. Zero is the present.
func (o *Ownership) At(time txn.Timestamp) slots.Set {
	set := o.Slots
	if time == 0 || time > o.Changed {
		return set
	}
	for _, c := range slices.Backward(o.Changes) {
		switch {
		case c.Time < time:
		case c.Gained:
			set = set.Minus(c.Slots)
		default:
			set = set.Union(c.Slots)
		}
	}
	return set
}

// Lacked reports whether the shard has certainly owned none of some slots from a time through
// another one.
func (o *Ownership) Lacked(set slots.Set, from, through txn.Timestamp) bool {
	gains := func(c Change) bool { return c.Gained && from <= c.Time && c.Time < through && c.Slots.Overlaps(set) }
	return from > o.Forgotten && !o.At(from).Overlaps(set) && !slices.ContainsFunc(o.Changes, gains)
}

// Kept walks the changes whose lost keys a read at a time or later can need, the oldest first.
func (o *Ownership) Kept(horizon txn.Timestamp) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for _, c := range o.Changes {
			if !c.Gained && c.Time >= horizon && !yield(c) {
				return
			}
		}
	}
}
