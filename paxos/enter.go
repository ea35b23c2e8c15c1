package paxos

import (
	"slices"

	"github.com/anodekv/anode/paxos/times"
)

// What a replica does when it learns of a later configuration, from a notice or from the metadata.
//
//	its disk is named           it gets the log up to the change onto its disk, and enters
//	its node is, with another   it joins at once as a new disk, and keeps its chosen log as a copy
//	neither                     it goes on as before, and leaves when it is no longer needed
//
// A named disk has acknowledged nothing in the configuration, so it needs no recovery. It enters
// only once, because its promise then has the epoch. A member stays in its old configuration until
// it has the log. If the only replica that has entered fails, the others can still elect a leader
// there, which enters, too.

// changeMembers does what is due in a change of members. It reports whether the Ready is complete,
// because this replica has entered a configuration or has ended.
func (c *Core) changeMembers() bool {
	c.forgetLater()
	switch d := c.cfg.Metadata; {
	case c.conf.outdated():
		c.pollGuests(d.Members, c.conf.later.names)
		if c.followLater() {
			return true
		}
	case c.conf.learner():
		c.pollGuests(d.Members)
		c.learn()
	case c.status == Learning:
		c.pollGuests(d.Members, d.Next)
	case c.conf.unsettled():
		c.pollGuests(c.conf.names)
		c.conf.settled = len(c.notEntered()) <= c.members.mayFail()
	}
	if c.loss.lost() && !c.conf.outdated() {
		c.rescue()
	}
	return c.ended
}

// forgetLater forgets a configuration that has ended, too, or whose replicas are silent.
func (c *Core) forgetLater() {
	if l := &c.conf.later; l.known() && (l.formation.Epoch < c.cfg.Past.Epoch ||
		c.missed(l.heard, times.LaterElections*c.cfg.Timing.Election) && !(c.conf.named() && c.holdsStart())) {
		c.conf.later = laterConfiguration{}
	}
	if c.status != Learning && c.xfer.runs(Learn) && !c.conf.named() && c.rescueFrom() == nil {
		c.xfer.reset()
	}
}

// followLater takes the next step towards a later configuration, and reports whether this replica
// has entered it.
func (c *Core) followLater() bool {
	l, d := &c.conf.later, c.cfg.Metadata
	beyond := c.hasLog() && c.log.chosen > l.start()
	if c.conf.named() && beyond && !c.holdsStart() {
		c.learning.askForView(l, &c.guests)
	}
	switch {
	case c.conf.named() && c.holdsStart():
		return c.tryEnter()
	case c.conf.named() && c.learning.nobodyVouches(c.now, beyond, l.names, &c.guests):
		c.join(l.names, l.formation)
	case c.conf.named() && c.pickSource(l.start()) != nil:
		if c.standDown() {
			c.copyChosen(c.pickSource(max(l.start(), c.log.chosen)))
		}
		return false
	case l.lists(c.cfg.Name) && !c.conf.named():
		c.join(l.names, l.formation)
	case !c.conf.superseded():
	case !slices.Contains(d.Members, c.cfg.Name):
		if c.guests.doWithout(c.now) {
			c.leaveGroup()
		}
	case c.guests.lackLog(c.now):
		// No member is left that has the log up to the change. This one may have the only copy.
		c.join(d.Members, Formation{Epoch: c.cfg.Past.Epoch})
	}
	if c.status != Learning && c.xfer.runs(Learn) {
		c.xfer.reset() // its source is gone
	}
	return false
}

// standDown leaves the status Normal, and reports whether that is done.
func (c *Core) standDown() bool {
	if c.status == Normal && (!c.fencing || c.target == c.promised) {
		c.leaveView(c.promised + 1)
	}
	return c.status != Normal
}

// holdsStart reports whether the log is one with which this replica can enter. It may reach beyond
// the change if it is a copy of chosen entries.
func (c *Core) holdsStart() bool {
	l := &c.conf.later
	switch {
	case !c.hasLog():
		return false
	case c.log.chosen > l.start():
		return c.learning.vouched && c.learning.view.Epoch() == l.formation.Epoch
	case c.log.chosen == l.start():
		return true
	}
	r := c.conf.lastChange(&c.log)
	return r != nil && r.Origin == l.formation.Origin
}

// mayEnter reports whether this replica is named, and its disk has the log with which it enters.
func (c *Core) mayEnter() bool {
	return c.conf.named() && c.holdsStart() && (c.status.hasState() || c.status == Learning) && c.heldOnDisk() >= c.log.last()
}

// tryEnter enters as soon as the disk has the log, and the offload is fenced.
func (c *Core) tryEnter() bool {
	if c.status == Recovering { // its journal is incomplete, and counts from the next enter record on
		c.log.chosen = c.log.last()
		c.xfer.reset()
		c.withdraw()
	}
	if c.xfer.runs(Learn) {
		c.xfer.reset()
	}
	c.disk.asked = max(c.disk.asked, c.log.last())
	if !c.mayEnter() || !c.standDown() {
		return false
	}
	c.enter()
	return true
}

// withdraw ends this replica's part in its configuration for good, because its log is about to have
// the change as a chosen entry. The journal has that log under the first view of the later
// configuration, so that a restart does not return to the old one either.
func (c *Core) withdraw() {
	m, _ := membersNamed(c.conf.later.names, c.cfg.Name)
	c.dropUnchosen()
	c.presence.statusChanged(c.now, c.status)
	c.status, c.lastNormal = Learning, c.conf.later.formation.first(&m)
	c.recovery, c.loss, c.poll, c.disk = recoveryState{}, lossDetector{}, formPoll{}, ownDisk{}
	c.proposals.reset(c.log.last(), false)
}

// dropUnchosen cuts the log after its chosen op. The journal follows with its next enter record.
func (c *Core) dropUnchosen() {
	c.log.replaceTail(c.log.chosen, nil)
	c.journal.recordReplaced(c.log.chosen)
	c.journal.enter = true
}

// enter makes this replica a member of the later configuration. It keeps its log and its state
// machine. The Ready has only the promise. The enter record follows in the next one, because until
// the promise is on disk, a restart must find the journal of the old configuration.
//
// If the log reaches beyond the change, some of it may have been chosen in a later view than the
// first. The replica promises that view, so that it acknowledges nothing to an earlier leader.
func (c *Core) enter() {
	l, log, journal, before := c.conf.later, c.log, c.journal, c.conf.names
	m, _ := membersNamed(l.names, c.cfg.Name)
	first := l.formation.first(&m)
	p := Promise{Incarnation: max(c.incarnation, l.vector[slices.Index(l.names, c.cfg.Name)]), View: first,
		Formation: l.formation, Vector: l.vector, Names: l.names, Entered: Claim{first, log.last()}}
	p.Formation.DiskID = c.formation.DiskID
	if log.chosen > l.start() {
		p.View = max(first, c.learning.view)
	}
	c.rebuild(&p)
	c.log, c.journal = log, journalState{last: journal.last, enter: true, view: first, synced: log.last()}
	c.log.chosen, c.status = log.last(), Changing
	c.save()
	if c.promised == first {
		c.become(Normal)
		c.enterView()
	} else {
		c.lastNormal, c.change.attempts = first, 1
		c.extendDeadline()
	}
	c.ask(c.conf.names, before)
	if c.follows() {
		c.echo(0) // the leader needs this replica's clock, too
	}
}

// rebuild makes c the core of a replica of other members that has nothing but a promise. It keeps
// what the owner has set, the counters, and the work that does not depend on replica numbers.
func (c *Core) rebuild(p *Promise) {
	old, cfg := *c, c.cfg
	m, _ := membersNamed(p.Names, cfg.Name)
	cfg.setMembers(&m)
	p.Bootstrap, p.Formation.Layout = c.bootstrap, cfg.Layout
	c.reset(cfg, m, p, c.now)
	c.summary, c.offload.claim, c.level, c.memoryLimit = old.summary, old.offload.claim, old.level, old.memoryLimit
	c.space.Space, c.space.data = old.space.Space, old.space.data
	c.proposals, c.leases, c.reads, c.xfer = old.proposals, old.leases, old.reads, old.xfer
	c.proposals.reset(0, false)
	c.xfer.reset()
	c.resetLeader(0)
	c.followers.keepCounts(&old.followers)
	c.fitness.Inherit(&old.fitness)
	c.clocks.keep(cfg.Self, &old.clocks, old.cfg.Self)
	for r, name := range old.conf.names {
		if i := slices.Index(c.conf.names, name); i >= 0 {
			c.clocks.keep(ReplicaID(i), &old.clocks, ReplicaID(r))
		}
	}
	c.ignored, c.merged, c.reportedRole, c.pause = old.ignored, old.merged, old.reportedRole, old.pause
	c.presence.ledAt, c.presence.strain, c.presence.copied = old.presence.ledAt, old.presence.strain, old.presence.copied
	c.presence.lag = old.presence.lag
	c.guests.publishedAt = old.guests.publishedAt
	c.guests.contacts, c.chunks, c.spent, c.out = old.guests.contacts, old.chunks, old.spent, old.out
	c.out.Send, c.out.Snapshots, c.out.Arm, c.out.OtherLayout = emptied(c.out.Send), nil, nil, nil
}

// join makes this replica a new disk of a later configuration. Like any new disk it writes no
// promise before it knows its incarnation. If only the epoch of the group is known, it asks the
// members.
func (c *Core) join(names []string, group Formation) {
	if !c.standDown() {
		return
	}
	blank := c.log.chosen == c.log.chosen.Generation().Base()
	keeps := !blank && c.hasLog() && group.Epoch.Generation() == c.generation()
	void := !keeps && (!blank || c.HoldsCopy())
	c.dropUnchosen()
	log, journal := c.log, c.journal
	own := Formation{DiskID: c.cfg.Rand.Uint64() | 1, Epoch: group.Epoch}
	c.rebuild(&Promise{Incarnation: c.incarnation, View: own.Epoch.First(), Formation: own, Names: names})
	switch {
	case void:
		c.end(Forming)
		return
	case keeps:
		c.keepLog(log, journal)
	default:
		c.emptyLog()
	}
	if group.DiskID = own.DiskID; group.Stage == Served {
		c.begin(group, lostDisk)
	} else {
		c.startForming()
	}
}

// keepLog keeps chosen entries from an earlier configuration, in a replica that does not take part
// yet. It recovers only what follows them. If the group is lost, they are a damaged copy. All such
// copies have the same view, below that of any member's, so that among them the longest is best.
func (c *Core) keepLog(log oplog, journal journalState) {
	c.log, c.journal, c.lastNormal = log, journal, c.generation().Epoch().First()
	c.recovery.salvage(&SavedState{Damaged: true})
	if journal.last < log.chosen { // the log may be trimmed before this replica writes to its journal again
		c.recordSnapshot(log.chosen)
	}
}

// dropsKeptLog ends this core if it has kept a log while it forms, and goes on in the epoch of
// another generation.
func (c *Core) dropsKeptLog(e Epoch) bool {
	if !c.recovery.hasLog() || e.Generation() == c.generation() {
		return false
	}
	c.formation, c.promised = c.formation.attempt(e, c.formation.Source), e.First()
	c.end(Forming)
	return true
}

// leaveGroup ends this core for good.
func (c *Core) leaveGroup() { c.out, c.ended, c.loss = Ready{Left: true}, true, lossDetector{} }

// notEntered returns the members that are not known to have the log up to the change.
func (c *Core) notEntered() []string {
	return slices.DeleteFunc(slices.Clone(c.conf.names), func(name string) bool {
		if name == c.cfg.Name {
			return c.ownNotice(name).Source
		}
		k := c.guests.recent(c.now, name)
		return k != nil && k.Source && k.Formation.Epoch == c.formation.Epoch
	})
}

// adaptSaved prepares the saved state if it is of another configuration than the promise. It
// reports whether the replica has withdrawn from its configuration, and then boots it.
func (c *Core) adaptSaved() (withdrawn bool) {
	if c.cfg.Saved == nil {
		return false
	}
	s, own := *c.cfg.Saved, c.formation.Epoch
	switch e, entered := s.View.Epoch(), c.conf.entered; {
	case s.View < entered.View && e.Generation() == entered.View.Epoch().Generation() && s.Applied <= entered.Op && entered.Op <= s.last():
		// The replica has ended between its promise and its enter record.
		s.View, s.Chosen, s.Bodies, s.Proposals = entered.View, entered.Op, s.Bodies[:entered.Op-s.Base], nil
		c.journal.enter = true
	case e.Configuration() < own.Configuration():
		s.View, s.Bodies, s.Proposals = e.Generation().Epoch().First(), s.Bodies[:s.Chosen-s.Base], nil
		s.Complete, s.Damaged = false, true
		if e.Generation() == c.generation() && s.Chosen > own.Base() {
			c.loadChosen(&s)
			c.keepLog(c.log, c.journal)
		}
	case e > own && e.Generation() == c.generation() && c.cfg.Name != "":
		c.loadChosen(&s)
		c.status, c.lastNormal, withdrawn = Learning, s.View, true
		if r := c.conf.lastChange(&c.log); r != nil {
			c.conf.noteChosen(c.now, r)
		}
	}
	c.cfg.Saved = &s
	return withdrawn
}
