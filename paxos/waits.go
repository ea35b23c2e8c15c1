package paxos

import (
	"slices"

	"github.com/anodekv/anode/internal/feature"
)

// Wait is what a change of members waits for, as one replica sees it.
type Wait uint8

const (
	// WaitsForNothing: this replica knows of no change, or leaves it to its leader.
	WaitsForNothing Wait = iota
	// WaitsForLeader: the group has no leader that serves, or its leader transfers leadership.
	WaitsForLeader
	// WaitsForLevel: the feature level of the group is too low.
	WaitsForLevel
	// WaitsForPlan: no single step leads to [Metadata.Next].
	WaitsForPlan
	// WaitsForAnswer: nodes of the next members do not answer, or are members that recover.
	WaitsForAnswer
	// WaitsForCopy: learners copy the state, or write it to their disks.
	WaitsForCopy
	// WaitsForDisks: the log ends with the change, and the disks of a majority do not have it yet.
	// A follower says so for as long as its log ends with the change, because it knows no more.
	WaitsForDisks
	// WaitsForEntry: the next configuration has begun, and a majority has not entered it yet. If
	// the disks of the missing nodes are lost, see [Core.PublishMembers].
	WaitsForEntry
	// WaitsForRelease: this replica is to leave, and keeps its log until the other members can do
	// without it.
	WaitsForRelease
	// WaitsForOperator: the log ends with the change, and all members that were to stay have lost
	// their disks since. The group counts as lost, and [Core.AcceptLoss] calls the change off.
	WaitsForOperator
)

func (w Wait) String() string {
	return nameOf("Wait", w, []string{
		WaitsForNothing: "nothing", WaitsForLeader: "leader", WaitsForLevel: "feature level", WaitsForPlan: "plan",
		WaitsForAnswer: "answer", WaitsForCopy: "copy", WaitsForDisks: "disks", WaitsForEntry: "entry",
		WaitsForRelease: "release", WaitsForOperator: "operator",
	})
}

// Change describes a change of members for operators.
type Change struct {
	// Waits is what the change waits for, and Nodes are those that it waits for, if they are known.
	Waits Wait
	Nodes []string
	// Learner: this replica is one. It has received Copied bytes of a snapshot of about Total
	// bytes; Total is 0 if that is not known. Ready: its disk has the state, and it follows the
	// log.
	Learner, Ready bool
	Copied, Total  int64
}

// Change returns what a change of members waits for now.
func (c *Core) Change() Change {
	next := c.conf.planned()
	switch {
	case c.cfg.Name == "" || c.ended:
		return Change{}
	case c.conf.learner():
		return c.learning.describe(c.learnerReady(), c.guests.recent(c.now, c.learning.source), &c.xfer)
	case c.conf.outdated() && (c.conf.later.lists(c.cfg.Name) || c.conf.superseded() && slices.Contains(c.cfg.Metadata.Members, c.cfg.Name)):
		return Change{Waits: WaitsForCopy, Nodes: []string{c.cfg.Name}}
	case c.conf.outdated():
		return Change{Waits: WaitsForRelease}
	case c.conf.unsettled():
		return Change{Waits: WaitsForEntry, Nodes: c.notEntered()}
	case c.stranded():
		return Change{Waits: WaitsForOperator}
	case c.leads() && c.lead.sealed != nil, c.follows() && c.led() && c.conf.lastChange(&c.log) != nil:
		return Change{Waits: WaitsForDisks}
	case next == nil || c.follows() && c.led():
		return Change{}
	case !c.serving():
		return Change{Waits: WaitsForLeader}
	case c.level.applied < feature.Oldest:
		return Change{Waits: WaitsForLevel}
	case !c.conf.isStep(next):
		return Change{Waits: WaitsForPlan}
	}
	unready := c.unready(next)
	learns := func(name string) bool { k := c.guests.recent(c.now, name); return k != nil && len(k.Names) == 0 }
	if others := slices.DeleteFunc(slices.Clone(unready), learns); len(others) > 0 {
		return Change{Waits: WaitsForAnswer, Nodes: others}
	}
	if len(unready) > 0 {
		return Change{Waits: WaitsForCopy, Nodes: unready}
	}
	return Change{Waits: WaitsForLeader}
}

// PublishMembers sets [Membership.Publish] although no majority has entered the configuration. It
// is an operator's decision, for a change that waits with [WaitsForEntry] for disks that are lost.
// The nodes of the missing members then start as new disks, and the group recovers or is lost like
// any other. It returns false if no such change waits at this replica.
func (c *Core) PublishMembers() bool {
	c.agenda.open()
	waits := !c.ended && c.conf.unsettled() && !c.conf.outdated()
	c.conf.settled = c.conf.settled || waits
	return waits
}
