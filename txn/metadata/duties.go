package metadata

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// spreadTime is for how long a shard that has got the members of a plan moves its leader to the
	// place that [Metadata.Leaders] names. Later a leader stays where an election has put it.
	spreadTime = 10 * wire.Second
	// firstSpreadTime is the same for a shard of a new cluster, from when it serves. It is shorter,
	// because a busy node gives no shard away in this time.
	firstSpreadTime = 3 * wire.Second
	// copyPatience is for how long a learner without a source keeps the next one waiting.
	copyPatience = 3 * wire.Second
)

// Held describes a replica that a node has, running or on its disk. One that does not answer has
// only its shard.
type Held struct {
	Shard wire.ShardID
	// Stopped: its promise is on the disk, and it does not run.
	Stopped bool
	// Ready: it needs no copy of the state. Copies: it is a learner that is getting one.
	Ready, Copies bool
	// Left: the shard no longer needs it. Only the replica can tell: the log may name a disk that
	// no entry knows of yet, and a former member may have the best copy.
	Left bool
}

// Action is what a node does about its replica of a shard.
type Action uint8

const (
	// Run starts the replica from its promise. Without one it starts as the member that the entry
	// about the shard names, with a new disk.
	Run Action = iota + 1
	// Learn starts a replica on a node that is no member, and so a learner.
	Learn
	// Delete ends the replica, and deletes its journal and its promise. If the node is wanted all
	// the same, another start follows. The replica of a removed shard may be stopped.
	Delete
)

// Duty is one thing that a node has to do now.
type Duty struct {
	Shard  wire.ShardID
	Action Action
}

// Host decides which replicas one node runs. Each process of the node has a new one.
type Host struct {
	Name string
	// PlacesFirstLeaders: the operator has named no leaders, so the bootstrap counts as a plan.
	PlacesFirstLeaders bool

	// copying is, by shard, until when its learner keeps others waiting unless it is ready.
	copying []wire.Time
	// failing is, by shard, whether its learner was to start, and has not been seen since.
	failing []bool
	// plan is the one that leaders and spread are about.
	plan    [2]uint64
	leaders map[wire.Level][]string // computed when needed
	wanted  [][]string              // by shard, the members for which leaders holds
	spread  []spreading
}

// spreading is the time in which a shard moves its leader.
type spreading struct {
	begun bool
	until wire.Time
}

// Duties returns what the node has to do, given the metadata on its disk and its replicas. The
// caller asks again when it has done that, when the metadata has changed, every second, and much
// more often while [Host.Busy].
//
// A node copies one shard at a time. A shard that cannot be copied does not hold up the others.
func (h *Host) Duties(now wire.Time, d *Metadata, replicas []Held) (duties []Duty) {
	h.followPlan(now, d)
	held, copies := make([]*Held, len(d.Shards)), false
	for i := range replicas {
		r := &replicas[i]
		if int64(r.Shard) >= int64(len(held)) {
			continue // the node has lost the entry about an added shard, and will hear it again
		}
		if held[r.Shard] = r; r.Copies {
			h.copying[r.Shard] = now.Add(copyPatience)
		}
		copies = copies || !r.Ready && now < h.copying[r.Shard]
	}
	for _, s := range d.Shards {
		r := held[s.ID]
		learns := r == nil && s.Served && slices.Contains(Learners(s.Members, d.Wanted(s.ID)), h.Name)
		h.failing[s.ID] = h.failing[s.ID] && learns
		switch {
		case d.Slots.Removed(s.ID):
			if r != nil {
				duties = append(duties, Duty{s.ID, Delete})
			}
		case r == nil && slices.Contains(s.Members, h.Name), r != nil && r.Stopped:
			duties = append(duties, Duty{s.ID, Run})
		case h.failing[s.ID]:
			duties = append(duties, Duty{s.ID, Learn})
		case learns && !copies:
			duties, copies, h.copying[s.ID], h.failing[s.ID] = append(duties, Duty{s.ID, Learn}), true, now.Add(copyPatience), true
		case r != nil && r.Left:
			duties = append(duties, Duty{s.ID, Delete})
		}
	}
	return duties
}

// followPlan begins the spreading of the shards that have got the members of the plan. A process
// that starts after the end of all changes moves no leader.
func (h *Host) followPlan(now wire.Time, d *Metadata) {
	h.copying, h.failing = extend(h.copying, len(d.Shards)), extend(h.failing, len(d.Shards))
	if plan := [2]uint64{d.Plan.Counter, d.Plan.ID}; plan != h.plan || h.spread == nil {
		over := d.Plan.Counter == 0 || h.spread == nil && !d.Changing()
		if d.Plan.Counter == 0 && h.spread == nil && h.PlacesFirstLeaders {
			over = d.Served()
		}
		h.plan, h.spread = plan, slices.Repeat([]spreading{{begun: over}}, len(d.Shards))
	}
	h.spread = extend(h.spread, len(d.Shards))
	for g, s := range d.Shards {
		switch {
		case h.spread[g].begun:
		case d.Plan.Counter == 0 && s.Served:
			h.spread[g] = spreading{true, now.Add(firstSpreadTime)}
		case d.Plan.Counter > 0 && SameMembers(s.Members, d.Wanted(s.ID)):
			h.spread[g] = spreading{true, now.Add(spreadTime)}
		}
	}
	// After a cancel the wanted members follow the steps that still end. Nodes that kept leaders
	// from different moments would transfer a shard's leadership back and forth.
	if wanted := d.finalMembers(); !slices.EqualFunc(wanted, h.wanted, slices.Equal) {
		h.wanted, h.leaders = wanted, map[wire.Level][]string{}
	}
}

// extend appends zero values until a list has n.
func extend[T any](list []T, n int) []T { return append(list, make([]T, max(0, n-len(list)))...) }

// Leader returns the member that is to lead a shard at a feature level now, or nothing for any.
// Until the shard has its wanted members the leader stays, because learners copy from it.
func (h *Host) Leader(now wire.Time, d *Metadata, id wire.ShardID, level wire.Level) string {
	if int64(id) >= int64(len(h.spread)) || h.plan != [2]uint64{d.Plan.Counter, d.Plan.ID} || now >= h.spread[id].until {
		return ""
	}
	if h.leaders[level] == nil {
		h.leaders[level] = d.Leaders(level)
	}
	return h.leaders[level][id]
}

// Busy reports whether members change or leaders move, so that duties arise without a new entry.
func (h *Host) Busy(now wire.Time) bool {
	return h.plan[0] > 0 && slices.ContainsFunc(h.spread, func(s spreading) bool { return !s.begun || now < s.until })
}

// Changing reports whether a shard lacks the members of the plan.
func (d *Metadata) Changing() bool {
	return slices.ContainsFunc(d.Shards, func(s Shard) bool { return !SameMembers(s.Members, d.Wanted(s.ID)) })
}
