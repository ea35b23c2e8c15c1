package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// journalFaults are possible only if the replicas have journals.
var journalFaults = []fault{
	{"kill many", (*nemesis).killMany}, {"power cut", (*nemesis).cutPower}, {"disks hang", (*nemesis).hangDisks},
	{"corrupt disk", (*nemesis).corruptDisk},
}

// Situations of disks that fail.
const (
	powerAll    = "all hosts without power at once"
	diskCorrupt = "start with a log that was damaged on disk"
	diskRemoved = "start after the files of the journal were removed"
)

// hangDisks makes the disks of some hosts hang for some time, and often of all. Before the next
// time they work for a while, because writes wait for them.
func (n *nemesis) hangDisks() func() {
	hangs := func(s *hosted) bool { return s.journal.hangs }
	if slices.ContainsFunc(slices.Concat(n.c.shards...), hangs) {
		return nil
	}
	return n.onSomeHosts(func(s *hosted, hangs bool) { s.journal.hangs = hangs })
}

// cutPower kills a host that loses what was not on disk. With AwaitSync, every crash does that.
func (n *nemesis) cutPower() func() {
	if n.c.plan.AwaitSync {
		return n.crash()
	}
	h := n.c.expendable()
	if h == nil {
		return nil
	}
	for _, s := range h.hosted {
		if promise, _, _ := s.disk.Load(); promise.Formation.Stage == paxos.Served || s.learns() {
			if n.c.changes != nil {
				n.c.changes.countPowerCut(s)
			}
			s.journal.waiting, s.journal.size, s.lost = nil, 0, true
		}
	}
	n.c.kill(h)
	return func() { n.c.start(h) }
}

// corruptDisk kills a host whose journals are then cut at any entry, or removed. The host finds
// that when it starts. The seeds of package journal show that it does, with real files.
func (n *nemesis) corruptDisk() func() {
	h := n.c.expendable()
	if h == nil {
		return nil
	}
	n.c.kill(h)
	for _, s := range h.hosted {
		switch log := &s.journal.disk; {
		case len(log.bodies) == 0:
		case n.c.w.chance(0.25):
			s.journal.lose()
			s.lost = true
			n.c.situations[diskRemoved]++
		default:
			log.bodies = log.bodies[:n.c.w.rand.Intn(len(log.bodies))]
			log.chosen, s.lost = min(log.chosen, log.last()), true
			n.c.situations[diskCorrupt]++
		}
	}
	return func() { n.c.start(h) }
}

// killMany kills several hosts at once, and often all.
func (n *nemesis) killMany() func() {
	all := n.c.w.chance(0.5)
	var victims []*host
	for _, h := range n.c.hosts {
		if !h.down && (all || n.c.w.chance(0.7)) {
			victims = append(victims, h)
		}
	}
	if len(victims) == 0 || !n.c.mayKill(victims...) {
		return nil
	}
	if len(victims) == len(n.c.hosts) {
		n.c.situations[savedAll]++
		if n.c.plan.AwaitSync { // then a kill costs as much as a loss of power
			n.c.situations[powerAll]++
		}
	}
	for _, h := range victims {
		n.c.kill(h)
	}
	return func() {
		for _, h := range victims {
			n.c.w.after(n.c.w.between(0, 100*wire.Millisecond), func() { n.c.start(h) })
		}
	}
}

// mayKill reports whether hosts can be killed without a loss. At most f hosts may have lost their
// state at the same time, because a shard without a majority loses data.
func (c *cluster) mayKill(victims ...*host) bool {
	if c.changes != nil {
		return c.changes.tolerates(victims, func(s *hosted) bool { return !c.plan.Journal || !s.complete() })
	}
	if !c.plan.Journal {
		return c.away() < wire.MaxFailures(c.plan.Replicas)
	}
	n := c.away()
	for _, h := range victims {
		if !h.lost() && slices.ContainsFunc(h.hosted, func(s *hosted) bool { return !s.complete() }) {
			n++
		}
	}
	return n <= wire.MaxFailures(c.plan.Replicas)
}
