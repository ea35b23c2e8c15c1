package paxos

import (
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// A change of members, in the configuration that it ends. docs/design/members.md has the rules.
//
// The last entry of a configuration names the next members and their disks. Nothing follows it. A
// leader whose log ends with it does not serve, and keeps its chosen op below it, so that no
// snapshot or checkpoint hides the entry. When f+1 disks hold it, that leader is the first to enter
// the next configuration, if its own disk is named.

// Origin is the entry with which a configuration began. The zero Origin is none: the epoch began
// with a formation.
type Origin struct {
	// View and Op tell where the entry was appended. All logs with that entry are the same up to
	// it.
	View View
	Op   Op
	// Leader leads the first view. It is a number among the next members.
	Leader ReplicaID
}

// reconfigure is the content of [Batch.Reconfigure].
type reconfigure struct {
	Origin Origin
	// Names, Disks and Vector are the nodes, disk IDs and incarnations of the next members.
	Names  []string
	Disks  []uint64
	Vector []Incarnation
}

// diskOf returns the named disk of a node, or 0.
func (r *reconfigure) diskOf(name string) uint64 {
	if i := slices.Index(r.Names, name); i >= 0 {
		return r.Disks[i]
	}
	return 0
}

// isReady reports whether a node has told this leader that it is in step, as a member or a learner.
func (c *Core) isReady(name string) bool {
	k := c.guests.recent(c.now, name)
	switch {
	case name == c.cfg.Name:
		return true
	case k == nil || !k.Ready || k.heard < c.presence.since:
		return false
	case slices.Contains(c.conf.names, name):
		return k.view == c.lastNormal
	}
	return len(k.Names) == 0 && k.Formation.Epoch.Generation() == c.generation()
}

// unready returns the nodes of a list that are not ready.
func (c *Core) unready(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), c.isReady)
}

// leadChange lets a leader change the members, or transfer the leadership, as the metadata wants
// it. A leader that has no room, or is degraded, transfers the leadership first.
func (c *Core) leadChange() {
	d := c.cfg.Metadata
	drained := func() bool {
		idle := c.lead.queue.len() == 0 && c.log.delivered == c.log.last() && c.reads.idle() && len(c.out.Confirmed) == 0
		return c.pause.drained(c.now, c.lastNormal, idle, c.RoundTrip(), &c.cfg.Timing)
	}
	fitter, degraded := c.fitness.Successor(c.now, func(r ReplicaID) bool { return c.present(r) && c.presence.behindSince[r] == 0 })
	degraded = degraded && !c.lead.resting.Has(fitter)
	roomier, short := c.Disks().roomier()
	switch {
	case c.lead.sealed != nil && c.leads() && !c.lead.silent:
		c.leadSealed(c.lead.sealed)
		return
	case !c.serving():
		return
	case short:
		if drained() {
			c.handOver(roomier)
		}
		return
	case degraded:
		if drained() {
			c.fitness.Resign(c.now)
			c.handOver(fitter)
		}
		return
	case !c.conf.asksLeader() || c.level.applied < feature.Oldest:
		c.pause = pause{}
		return
	case !c.guests.takeNews(c.now) && !c.pause.active():
		return
	}
	next, preferred := c.conf.planned(), c.conf.preferredLeader(c.now.Sub(c.presence.since))
	if preferred != nil && !d.Urgent && c.fitness.Avoids(c.conf.numberOf(preferred[0])) {
		preferred = nil
	}
	if preferred != nil && c.Disks().short().Has(c.conf.numberOf(preferred[0])) { // it would not stay
		preferred = nil
	}
	if !c.conf.isStep(next) {
		next = nil
	}
	if next != nil || preferred != nil {
		c.pollGuests(next, preferred)
	}
	successors := preferred
	changes := next != nil && len(c.unready(next)) == 0
	if changes {
		successors = slices.Concat(preferred, next)
	}
	ready := func(name string) bool { return slices.Contains(c.conf.names, name) && c.isReady(name) }
	to := slices.IndexFunc(successors, func(name string) bool { return ready(name) && !c.fitness.Avoids(c.conf.numberOf(name)) })
	if to < 0 {
		to = slices.IndexFunc(successors, ready)
	}
	switch {
	case to < 0:
		c.pause = pause{}
	case !drained():
	case changes && slices.Contains(next, c.cfg.Name):
		c.seal(next)
	default:
		c.handOver(c.conf.numberOf(successors[to]))
	}
}

// seal appends the change, and asks all disks to write it.
func (c *Core) seal(next []string) {
	r := &reconfigure{Origin: Origin{c.lastNormal, c.log.last() + 1, ReplicaID(slices.Index(next, c.cfg.Name))}, Names: next}
	for _, name := range next {
		disk, incarnation := c.formation.DiskID, c.incarnation
		if k := c.guests.find(name); k != nil {
			disk, incarnation = k.Formation.DiskID, k.incarnation
		}
		if i := slices.Index(c.conf.names, name); i >= 0 {
			incarnation = max(incarnation, c.vector[i])
		}
		r.Disks, r.Vector = append(r.Disks, disk), append(r.Vector, incarnation)
	}
	c.lead.sealed, c.lead.queue = r, queue{}
	c.reads.drop()
	c.appendEntry(batchBody.Append(nil, &Batch{Proposed: c.Wall(c.now), Reconfigure: wire.AppendValue(nil, r)}))
	c.leadSealed(r)
}

// leadSealed is the work of a leader whose log ends with a change. If its own disk is not named, it
// transfers the leadership to a member whose disk is. Until there is one, it lets the others
// recover.
func (c *Core) leadSealed(r *reconfigure) {
	x := r.Origin.Op
	if w := &c.lead.disks; w.asked < x {
		w.asked, w.askedAt, c.disk.asked = x, c.now.Add(-times.WriteOverdue), x
		c.sendHeartbeat()
	}
	if r.diskOf(c.cfg.Name) == c.formation.DiskID {
		if c.DiskOp() >= x && c.heldOnDisk() >= x && !c.conf.later.known() {
			c.conf.noteChosen(c.now, r)
		}
		return
	}
	c.pollGuests(r.Names, c.cfg.Metadata.Next)
	for _, name := range c.conf.names {
		if k := c.guests.recent(c.now, name); k != nil && k.Formation.DiskID == r.diskOf(name) && c.isReady(name) {
			c.handOver(c.conf.numberOf(name))
			return
		}
	}
}

// stranded reports whether this replica leads with a log that ends with a change, and all members
// that were to stay have other disks by now. Nobody can be the first to enter then. One of the lost
// disks may have, so only an operator can call the change off.
func (c *Core) stranded() bool {
	r := c.lead.sealed
	return r != nil && c.leads() && !c.lead.silent && !c.conf.outdated() && !slices.ContainsFunc(c.conf.names, func(name string) bool {
		disk, k := r.diskOf(name), c.guests.recent(c.now, name)
		if name == c.cfg.Name {
			return disk == c.formation.DiskID
		}
		return disk != 0 && (k == nil || k.Formation.DiskID == disk)
	})
}

// nobodyEnters reports whether a generation can begin although the log may end with a change. The
// first to enter is a member that stays, with its named disk, and it leads. So none has entered if
// all of these answer. None will if none of them is in the status Normal, because a group that is
// lost elects no leader.
//
// A change that is missing in a later view was never chosen. Only an undamaged copy shows that.
func (all *copies) nobodyEnters() bool {
	var latest View
	for _, r := range all.members.all() {
		if all.undamaged(r) {
			latest = max(latest, all.of(r).View)
		}
	}
	for _, r := range all.members.all() {
		holder := all.answer(r)
		if holder == nil || holder.Copy.View < latest {
			continue
		}
		for stayer, disk := range holder.Stayers[:min(len(holder.Stayers), all.members.size())] {
			if a := all.answer(ReplicaID(stayer)); disk != 0 && (a == nil || a.Formation.DiskID != disk || a.Status == Normal) {
				return false
			}
		}
	}
	return true
}
