package paxos

import "github.com/anodekv/anode/internal/wire"

// In normal operation a core has duties only after an event: a message, a tick, a call that changes
// its state, or the end of a delay. One Ready returns all of them. So the owner asks [Core.Due],
// and a request that does not touch the log costs the core nothing.
//
// During a change of view or of members, and during a copy, one step leads to the next. The core
// is not [Ready.Steady] then, and stays due until a Ready is empty.

// agenda says whether the next Ready may have duties. A new core has some.
type agenda struct {
	steady, done bool
	until        Time // when a delayed duty is due
	// logOnly: the events since the last Ready cannot have begun a change of members or of leader.
	logOnly bool
}

// open notes an event.
func (a *agenda) open() { a.done, a.logOnly = false, false }

// openLog notes an event that concerns only entries, proposals, reads or disks.
func (a *agenda) openLog() {
	if a.done {
		a.done, a.logOnly = false, a.steady
	}
}

// step notes a message.
func (a *agenda) step(kind wire.Kind) {
	switch kind {
	case wire.KindAccept, wire.KindAccepted, wire.KindReadIndexProbe, wire.KindReadIndexReply:
		a.openLog()
	default:
		a.open()
	}
}

// Due reports whether something asks for a call of [Core.Ready].
func (c *Core) Due() bool { return !c.agenda.done || c.now >= c.agenda.until }

// Ready returns the pending work and forgets it. The caller must complete it before it calls the
// core again. The next call reuses the lists Send, Chosen and Confirmed, the bodies in them, and
// the data in Stage.
func (c *Core) Ready() Ready {
	c.log.pages.put()
	c.chunks.put(c.now)
	if !c.ended {
		c.collectReady()
	}
	out := c.out
	_, unclaimed := c.reorder.find(c.lastNormal, c.log.last()+1) // the next claim may succeed
	steady := out.routine() && c.inNormalOperation() && !unclaimed &&
		(c.agenda.logOnly || !c.pause.active() && c.lead.sealed == nil && !c.conf.changes(c.isLeader) &&
			!c.fitness.Ails() && (!c.leads() || !c.space.short(c.now))) // any message can show a successor
	c.agenda = agenda{steady: steady, done: steady || out.Empty(), until: c.delayedUntil()}
	out.Steady = steady
	if c.cfg.Timing.Lease > 0 && c.serving() {
		out.Lease = c.leases.until(&c.members, &c.cfg.Timing)
	}
	c.out = Ready{Send: emptied(c.spent.Send), Chosen: emptied(c.spent.Chosen), Confirmed: emptied(c.spent.Confirmed)}
	c.spent = Ready{Send: out.Send, Chosen: out.Chosen, Confirmed: out.Confirmed}
	return out
}

// collectReady adds what has become due since the last Ready.
func (c *Core) collectReady() {
	if !c.agenda.logOnly && c.reviewMembers() {
		return
	}
	c.appendReordered(true)
	c.proposeQueued()
	c.proposals.settleLogged(c.now, &c.log)
	c.recordLog()
	c.requestWrite()
	c.out.Freed = c.proposals.takeFreed()
	c.requestArm()
	for c.log.delivered < c.log.chosen {
		c.out.Chosen = append(c.out.Chosen, c.log.deliver())
	}
	c.followers.trim(c.now, &c.log, &c.claims, c.leads())
	c.followers.noteArchive(&c.log, c.status.journals())
	c.xfer.collect(&c.out)
	if role := c.Role(); role != c.reportedRole {
		c.reportedRole, c.out.Role = role, new(role)
	}
}

// reviewMembers takes the next step of a change of members or of the leader. It reports whether the
// Ready is complete.
func (c *Core) reviewMembers() (complete bool) {
	c.leadChange()
	if c.cfg.Name != "" {
		complete = c.changeMembers()
		if !c.ended {
			c.conf.noteFollowed(c.lead.established, &c.log)
			c.conf.report(&c.out)
		}
	}
	if !complete && c.pause.active() {
		c.pause.tryEnd(c.now, c.lastNormal, c.led(), c.serving())
	}
	return complete
}
