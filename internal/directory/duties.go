package directory

import (
	"slices"

	"github.com/anodekv/anode/paxos/wire"
)

const (
	// spreadTime is for how long a shard that has got the members of a plan moves its leader to the
	// place that [Directory.Leaders] names. Later a leader stays where an election has put it.
	spreadTime = 10 * wire.Second
	// handOverEvery is the least time between two attempts of a node to hand a shard over.
	handOverEvery = wire.Second
)

// Held describes a replica that a node has, running or on its disk.
type Held struct {
	Shard wire.GroupID
	// Stopped: its promise is on the disk, and it does not run. The other fields are then unknown,
	// as they are for a replica that does not answer.
	Stopped bool
	// Copies: it is a learner that has a leader, and lacks a part of the state.
	Copies bool
	// Left: the shard no longer needs it. Only the replica can tell: the log may name a disk that no
	// fact knows of yet, and a former member may have the best copy.
	Left bool
	// Leads are the members, if it is their serving leader.
	Leads []string
}

// Action is what a node does about its replica of a shard.
type Action uint8

const (
	// Run starts the replica from its promise. Without one it starts as the member that the fact
	// about the shard names, with a new disk.
	Run Action = iota + 1
	// Learn starts a learner.
	Learn
	// Delete ends the replica, and deletes its journal and then its promise. If the node is a
	// member all the same, a Run follows.
	Delete
	// HandOver makes another member the leader, if that one takes part.
	HandOver
)

// Duty is one thing that a node has to do now.
type Duty struct {
	Shard  wire.GroupID
	Action Action
	To     string // of a HandOver
}

// Host decides which replicas one node runs. Each process of the node has a new one.
type Host struct {
	Name string

	// plan is the one that leaders and spread are about. The zero plan never moves a leader.
	plan    [2]uint64
	leaders []string // computed when needed
	spread  []spreading
}

// spreading is the time in which a shard moves its leader.
type spreading struct {
	begun       bool
	next, until wire.Time
}

// Duties returns what the node has to do, given the facts on its disk and its replicas. The caller
// asks again when it has done that, when either has changed, and often while [Host.Busy].
//
// A node copies one shard at a time. A learner that has no leader does not hold up the others.
func (h *Host) Duties(now wire.Time, d *Directory, replicas []Held) (duties []Duty) {
	h.followPlan(now, d)
	held, copies := map[wire.GroupID]*Held{}, false
	for i := range replicas {
		held[replicas[i].Shard], copies = &replicas[i], copies || replicas[i].Copies
	}
	for _, s := range d.Shards {
		switch r := held[s.ID]; {
		case r == nil && slices.Contains(s.Members, h.Name), r != nil && r.Stopped:
			duties = append(duties, Duty{Shard: s.ID, Action: Run})
		case r == nil && !copies && s.Served && slices.Contains(Learners(s.Members, d.Wanted(s.ID)), h.Name):
			duties, copies = append(duties, Duty{Shard: s.ID, Action: Learn}), true
		case r == nil:
		case r.Left:
			duties = append(duties, Duty{Shard: s.ID, Action: Delete})
		case SameMembers(r.Leads, d.Wanted(s.ID)):
			if to := h.nextLeader(now, d, s.ID); to != "" {
				duties = append(duties, Duty{Shard: s.ID, Action: HandOver, To: to})
			}
		}
	}
	return duties
}

// followPlan begins the spreading of the shards that have got the members of the plan. A process
// that starts after the end of all changes moves no leader.
func (h *Host) followPlan(now wire.Time, d *Directory) {
	if plan := [2]uint64{d.Plan.Counter, d.Plan.ID}; plan != h.plan || h.spread == nil {
		over := d.Plan.Counter == 0 || h.spread == nil && !d.changing()
		h.plan, h.leaders, h.spread = plan, nil, slices.Repeat([]spreading{{begun: over}}, len(d.Shards))
	}
	for g, s := range d.Shards {
		if !h.spread[g].begun && SameMembers(s.Members, d.Wanted(s.ID)) {
			h.spread[g] = spreading{begun: true, next: now, until: now.Add(spreadTime)}
		}
	}
}

// nextLeader returns the member to which the node hands a shard over now, or nothing.
func (h *Host) nextLeader(now wire.Time, d *Directory, id wire.GroupID) string {
	s := &h.spread[id]
	if now < s.next || now >= s.until {
		return ""
	}
	if h.leaders == nil {
		h.leaders = d.Leaders()
	}
	if h.leaders[id] == h.Name {
		return ""
	}
	s.next = now.Add(handOverEvery)
	return h.leaders[id]
}

// Busy reports whether members change or leaders move, so that duties arise without a new fact.
func (h *Host) Busy(now wire.Time) bool {
	return slices.ContainsFunc(h.spread, func(s spreading) bool { return !s.begun || now < s.until })
}

// changing reports whether a shard lacks the members of the plan.
func (d *Directory) changing() bool {
	return slices.ContainsFunc(d.Shards, func(s Shard) bool { return !SameMembers(s.Members, d.Wanted(s.ID)) })
}
