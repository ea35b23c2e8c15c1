package paxos

import "slices"

// What a replica does when it learns of a later configuration, from a notice or from the directory.
//
//	its disk is named           it gets the log up to the change onto its disk, and enters
//	its node is, with another   it joins at once as a new disk, and keeps its chosen log as a copy
//	neither                     it goes on as before, and leaves when it is no longer needed
//
// A named disk has acknowledged nothing in the configuration, so it needs no recovery. It enters
// only once, because its promise then has the epoch. A member stays in its old configuration until
// it has the log. If the only replica that has entered fails, the others can still elect a leader
// there, which enters, too.

// laterConfiguration is one that has begun after this replica's. The zero value is none.
type laterConfiguration struct {
	names     []string
	formation Formation
	vector    []Incarnation
	heard     Time
}

// laterElections is for how many election timeouts a replica remembers a later configuration of
// which it hears no more. All of its disks may be lost, and an operator must be able to decide
// then.
const laterElections = 10

func (l *laterConfiguration) known() bool { return l.names != nil }

func (l *laterConfiguration) lists(name string) bool { return slices.Contains(l.names, name) }

// start returns the op with which the configuration began.
func (l *laterConfiguration) start() Op { return l.formation.Origin.Op }

// named reports whether the later configuration began with this replica's disk.
func (c *Core) named() bool {
	l := &c.later
	return l.start() != 0 && l.lists(c.cfg.Name) && l.formation.Epoch.Generation() == c.generation() &&
		l.formation.founder(ReplicaID(slices.Index(l.names, c.cfg.Name)), c.formation.DiskID)
}

// precedes reports whether this replica's configuration has ended if one that has served has an
// epoch and members. An attempt to begin a generation gives way only to published members. It may
// have succeeded, and its generation would then be the later one.
func (c *Core) precedes(e Epoch, names []string) bool {
	own, published := c.formation.Epoch, c.cfg.Past.Epoch
	switch {
	case e < published:
		return false
	case c.learner():
		return e >= own && slices.Contains(names, c.cfg.Name)
	case e > own:
		return e.Configuration() != own.Configuration() || !slices.Equal(names, c.names)
	}
	return c.formation.Stage != Served && e == published && e.Configuration() > own.Configuration()
}

// superseded reports whether the directory has a later configuration than this replica's.
func (c *Core) superseded() bool {
	return c.cfg.Name != "" && c.cfg.Past.Served && c.precedes(c.cfg.Past.Epoch, c.cfg.Directory.Members)
}

// outdated reports whether this replica knows that its configuration has ended.
func (c *Core) outdated() bool { return c.later.known() || c.superseded() }

// noteLater remembers the latest configuration of which a notice has told.
func (c *Core) noteLater(k *contact) {
	if e := k.Formation.Epoch; k.Formation.Stage == Served && e >= c.later.formation.Epoch && c.precedes(e, k.Names) {
		c.later = laterConfiguration{k.Names, k.Formation, k.Vector, c.now}
	}
}

// changeMembers does what is due in a change of members. It reports whether the Ready is complete,
// because this replica has entered a configuration or has ended.
func (c *Core) changeMembers() bool {
	defer c.reportMembership()
	c.leadChange()
	c.forgetLater()
	switch d := c.cfg.Directory; {
	case c.outdated():
		c.pollGuests(d.Members, c.later.names)
		if c.followLater() {
			return true
		}
	case c.learner():
		c.pollGuests(d.Members)
		c.learn()
	case c.status == Learning:
		c.pollGuests(d.Members, d.Next)
	case c.unsettled():
		c.pollGuests(c.names)
		c.settled = len(c.notEntered()) <= c.members.mayFail()
	}
	if c.loss.lost() && !c.outdated() {
		c.rescue()
	}
	c.endPause()
	return c.ended
}

// forgetLater forgets a configuration that has ended, too, or whose replicas are silent.
func (c *Core) forgetLater() {
	if l := &c.later; l.known() && (l.formation.Epoch < c.cfg.Past.Epoch ||
		c.missed(l.heard, laterElections*c.cfg.Timing.Election) && !(c.named() && c.holdsStart())) {
		c.later = laterConfiguration{}
	}
	if c.status != Learning && c.xfer.runs(Learn) && !c.named() && c.rescueFrom() == nil {
		c.xfer.reset()
	}
}

// followLater takes the next step towards a later configuration, and reports whether this replica
// has entered it.
func (c *Core) followLater() bool {
	l, d := &c.later, c.cfg.Directory
	if c.named() && c.hasLog() && c.log.chosen > l.start() && !c.holdsStart() {
		c.askForView()
	}
	switch {
	case c.named() && c.holdsStart():
		return c.tryEnter()
	case c.named() && c.nobodyVouches():
		c.join(l.names, l.formation)
	case c.named() && c.pickSource(l.start()) != nil:
		if c.standDown() {
			c.copyChosen(c.pickSource(max(l.start(), c.log.chosen)))
		}
		return false
	case l.lists(c.cfg.Name) && !c.named():
		c.join(l.names, l.formation)
	case !c.superseded():
	case !slices.Contains(d.Members, c.cfg.Name):
		if slices.ContainsFunc(c.guests.contacts, c.doesWithout) {
			c.leaveGroup()
		}
	case c.noticesFollowPublication() && !slices.ContainsFunc(d.Members, c.mayHaveLog):
		// No member is left that has the log up to the change. This one may have the only copy.
		c.join(d.Members, Formation{Epoch: c.cfg.Past.Epoch})
	}
	if c.status != Learning && c.xfer.runs(Learn) {
		c.xfer.reset() // its source is gone
	}
	return false
}

// askForView is the work of a replica that has restarted with entries from beyond the change, and
// does not know in which view they were chosen. f+1 of the 2f other members have chosen each. So of
// any f that have their state and answer now, one has promised that view or a later one. If none of
// their logs ends with a change, the entries are also all of this configuration.
func (c *Core) askForView() {
	l, later := &c.learning, &c.later
	if l.doubts == 0 {
		l.doubts = c.cfg.Rand.Uint64() | 1
	}
	answers, view := 0, l.view
	for _, name := range later.names {
		if k := c.guests.find(name); k != nil && k.Vouches == l.doubts && k.Formation.Epoch == later.formation.Epoch {
			answers, view = answers+1, max(view, k.view)
		}
	}
	if m, _ := membersNamed(later.names, c.cfg.Name); answers >= m.mayFail() {
		l.view, l.vouched = view, true
	}
}

// nobodyVouches reports whether a replica has asked long enough for the view of its entries. All
// other members answer, and too many of them have lost their state.
func (c *Core) nobodyVouches() bool {
	l, silent := &c.learning, func(name string) bool { return name != c.cfg.Name && c.recent(name) == nil }
	if l.doubtedAt == 0 || !c.hasLog() || c.log.chosen <= c.later.start() || slices.ContainsFunc(c.later.names, silent) {
		l.doubtedAt = c.now
	}
	return c.missed(l.doubtedAt, laterElections*c.cfg.Timing.Election)
}

// doesWithout reports whether a replica leads published members, or later ones, that have the state
// and do not include this replica.
func (c *Core) doesWithout(k *contact) bool {
	return k.Established && k.Formation.Epoch >= c.cfg.Past.Epoch && !slices.Contains(k.Names, c.cfg.Name) && c.recent(k.name) != nil
}

// noticesFollowPublication reports whether the recent notices are younger than the published
// members. The directory can overtake them, and a notice from before its sender has entered would
// make a named disk give up its place. One election timeout is the age of a recent notice, and the
// other one is for its way.
func (c *Core) noticesFollowPublication() bool {
	return c.guests.publishedAt == 0 || c.missed(c.guests.publishedAt, 2*c.cfg.Timing.Election)
}

// mayHaveLog reports whether another node is silent, or has a log of the published configuration.
func (c *Core) mayHaveLog(name string) bool {
	k := c.recent(name)
	return name != c.cfg.Name && (k == nil || k.Source && k.Formation.Epoch >= c.cfg.Past.Epoch)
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
	l := &c.later
	switch {
	case !c.hasLog():
		return false
	case c.log.chosen > l.start():
		return c.learning.vouched && c.learning.view.Epoch() == l.formation.Epoch
	case c.log.chosen == l.start():
		return true
	}
	r := c.lastChange()
	return r != nil && r.Origin == l.formation.Origin
}

// mayEnter reports whether this replica is named, and its disk has the log with which it enters.
func (c *Core) mayEnter() bool {
	return c.named() && c.holdsStart() && (c.status.hasState() || c.status == Learning) && c.heldOnDisk() >= c.log.last()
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
	m, _ := membersNamed(c.later.names, c.cfg.Name)
	c.dropUnchosen()
	c.presence.statusChanged(c.now, c.status)
	c.status, c.lastNormal = Learning, c.later.formation.first(&m)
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
	l, log, journal, before := c.later, c.log, c.journal, c.names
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
	c.ask(c.names, before)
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
	p.Founding, p.Formation.Layout = c.founding, cfg.Layout
	c.reset(cfg, m, p, c.now)
	c.summary, c.offload.claim, c.level, c.memoryLimit = old.summary, old.offload.claim, old.level, old.memoryLimit
	c.proposals, c.leases, c.reads, c.xfer = old.proposals, old.leases, old.reads, old.xfer
	c.proposals.reset(0, false)
	c.xfer.reset()
	c.resetLeader(0)
	c.followers.keepCounts(&old.followers)
	c.clocks.keep(cfg.Self, &old.clocks, old.cfg.Self)
	for r, name := range old.names {
		if i := slices.Index(c.names, name); i >= 0 {
			c.clocks.keep(ReplicaID(i), &old.clocks, ReplicaID(r))
		}
	}
	c.ignored, c.merged, c.reportedRole, c.pause = old.ignored, old.merged, old.reportedRole, old.pause
	c.presence.ledAt, c.presence.strain, c.presence.copied = old.presence.ledAt, old.presence.strain, old.presence.copied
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

// unsettled reports whether this replica's configuration began with a change, and a majority is not
// known to have entered it.
func (c *Core) unsettled() bool {
	return c.formation.Origin.Op != 0 && !c.settled && c.cfg.Past.Epoch < c.formation.Epoch
}

// notEntered returns the members that are not known to have the log up to the change.
func (c *Core) notEntered() []string {
	return slices.DeleteFunc(slices.Clone(c.names), func(name string) bool {
		if name == c.cfg.Name {
			return c.ownNotice(name).Source
		}
		k := c.recent(name)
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
	switch e, entered := s.View.Epoch(), c.entered; {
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
		if r := c.changeAt(c.log.last()); r != nil {
			c.later = c.configurationOf(r)
		}
	}
	c.cfg.Saved = &s
	return withdrawn
}
