package paxos

import "fmt"

// A new epoch that begins with data. When more than f replicas have lost their state, a replica
// that did not restart may still hold a copy of it. If an operator accepts the loss, the group
// continues from the best copy.
//
// The decision names the source, the replica whose copy is used. Every replica that holds a copy
// keeps it in the new epoch. The group forms as at its first start, in two rounds with all n
// replicas. No group forms before all replicas follow the same decision, so two decisions at the
// same time do no harm.
//
// After a power cut, up to f replicas may be missing. The decision then names them, and the group
// forms without them; see journal.go for why that loses nothing more. Two such decisions can have
// different participants. Any two sets of participants have a replica in common, and what holds for
// all of them holds for that one: as soon as it is Formed, it follows another decision only if a
// participant of its own attempt does. So at most one attempt succeeds.
//
// Then the source opens the epoch alone, with its copy as the state after the epoch's first op. The
// others have acknowledged nothing in this epoch. They install the leader's log, and count in no
// quorum before that. So only replicas that hold the source's copy can choose an op, and every
// majority of votes contains one of them.
//
// Transactions that were decided early may be in no log, see proposals.go. So every replica keeps
// the proposals that it has recorded beside its copy. While the group forms, the others send them
// to the source, which merges them into its copy if a majority has copies. They cannot follow as
// entries of the old log: a lost entry may have had their number, and clients may have read what it
// wrote.
//
// A copy lives in memory. If the source restarts before the others have its copy, the group is lost
// again, and the next decision chooses among the remaining copies.

// Summary describes a copy for an operator. The core only passes it on.
type Summary struct {
	Keys, Bytes int64
	// Time is that of the last applied command, in nanoseconds since the Unix epoch.
	Time int64
}

// Copy describes the state that a replica holds. The zero Copy is none.
type Copy struct {
	// View is the latest view in which the replica took part.
	View View
	// Op is the last op of its log, Chosen the last one that it knows to be chosen.
	Op, Chosen Op
	// Damaged: more may be missing than the end that was not on disk when the power failed.
	Damaged bool
	Summary Summary
}

// empty reports whether the copy is one of an empty log.
func (c *Copy) empty() bool { return c.Op <= c.View.Epoch().Base() }

// Source names the copy with which an epoch begins. The zero Source is none: the epoch begins
// empty.
type Source struct {
	Replica ReplicaID
	// View and Op tell how far the copy reaches, see [Copy].
	View View
	Op   Op
	// Overtaken: f+1 other replicas may have continued in a later view, and may have chosen other
	// entries than those in the source's log. Op is then the last op that some copy shows to be
	// chosen, and the entries after it are left out.
	Overtaken bool
	// Absent has a bit for each replica without which the group forms.
	Absent uint16
}

// absent reports whether the group forms without a replica.
func (s *Source) absent(r ReplicaID) bool { return s.Absent>>r&1 > 0 }

// better reports whether s is the better copy: that of the later view, and then the longer log, as
// in a view change. Between equal copies the replica number decides, so that all replicas prefer
// the same one.
func (s *Source) better(than *Source) bool {
	switch {
	case s.View != than.View:
		return s.View > than.View
	case s.Op != than.Op:
		return s.Op > than.Op
	case s.Replica != than.Replica:
		return s.Replica > than.Replica
	}
	return s.Absent < than.Absent
}

// first returns the first view of the epoch. The replica whose copy is used leads it.
func (ch *Formation) first(m *members) View {
	return m.nextLedBy(ch.Epoch.First(), func(r ReplicaID) bool { return ch.Source == Source{} || r == ch.Source.Replica })
}

// SetSummary sets the function that describes the state for operators.
func (c *Core) SetSummary(summary func() Summary) { c.summary = summary }

// HoldsCopy reports whether this replica has kept a copy from an earlier epoch. Its state machine
// holds that copy until Ready replaces it.
func (c *Core) HoldsCopy() bool { return c.carried != (Copy{}) }

// ownCopy returns the copy that this replica could give to a new epoch.
func (c *Core) ownCopy() Copy {
	held := c.carried
	if c.status == Normal || c.status == Changing || c.salvaged {
		held = Copy{View: c.lastNormal, Op: c.log.last(), Chosen: c.log.chosen, Damaged: c.salvaged && c.damaged}
	}
	if held.empty() {
		return Copy{}
	}
	if c.summary != nil {
		held.Summary = c.summary()
	}
	return held
}

// BestCopy is the copy with which the group would continue if its loss were accepted now. The zero
// BestCopy is none.
type BestCopy struct {
	Source
	Summary
}

// BestCopy chooses the best copy among all replicas. It fails with [ErrNotLost], and a reason, if
// the loss of the group cannot be accepted at this replica now.
func (c *Core) BestCopy() (best BestCopy, err error) {
	if err := c.mayDecide(); err != nil {
		return best, err
	}
	if !c.lossDetector.complete {
		return best, fmt.Errorf("%w: not all of its %d replicas answer; start all of them, because one may still have the data", ErrNotLost, c.members.size())
	}
	return c.bestCopy(), nil
}

// bestCopy chooses among the copies of the replicas that answer.
func (c *Core) bestCopy() (best BestCopy) {
	for _, r := range c.members.all() {
		held := c.copyOf(r)
		if held.empty() {
			continue
		}
		s := Source{Replica: r, View: held.View, Op: held.Op}
		if c.overtaken(r, held.View) {
			s.Op, s.Overtaken = min(held.Op, c.knownChosen(held.View)), true
		}
		if held.Op = s.Op; held.empty() {
			continue // none of its entries counts
		}
		if best.Source == (Source{}) || s.better(&best.Source) {
			best = BestCopy{s, held.Summary}
		}
	}
	return best
}

// mayDecide returns an error if the loss of the group cannot be accepted here.
func (c *Core) mayDecide() error {
	switch {
	case c.ended || c.status == Forming && !c.barred():
		return fmt.Errorf("%w: the shard is already forming again", ErrNotLost)
	case c.installing():
		return fmt.Errorf("%w: this replica is copying another one's log; wait until it has finished", ErrNotLost)
	case !c.lossDetector.lost:
		return fmt.Errorf("%w: at most %d of %d replicas are known to have lost their state; start the others, or wait", ErrNotLost, c.members.mayFail(), c.members.size())
	case c.status == Normal:
		return fmt.Errorf("%w: this replica is leaving its view; try again", ErrNotLost)
	}
	return nil
}

// copyOf returns the copy that a replica holds, by its last answer.
func (c *Core) copyOf(r ReplicaID) Copy {
	if r == c.cfg.Self {
		return c.ownCopy()
	}
	if a := c.lossDetector.answers[r]; a != nil {
		return a.Copy
	}
	return Copy{}
}

// knownChosen returns the last op that is known to be chosen from the copies of view v and of
// earlier views. A replica whose status was Normal in v has that op in its log, as far as its log
// reaches.
func (c *Core) knownChosen(v View) (op Op) {
	for _, r := range c.members.all() {
		if held := c.copyOf(r); held.View <= v {
			op = max(op, held.Chosen)
		}
	}
	return op
}

// overtaken reports whether f+1 replicas other than r may have continued without r, in a later view
// than v. For a replica that has lost its state, only its promise shows that. A new disk shows
// nothing, so it counts as one that may have.
func (c *Core) overtaken(r ReplicaID, v View) bool {
	return c.members.majority(func(other ReplicaID) bool {
		promised, unknown := c.promised, c.newDisk
		if a := c.lossDetector.answers[other]; other != c.cfg.Self && a != nil {
			promised, unknown = a.view, a.NewDisk
		}
		if held := c.copyOf(other); held != (Copy{}) {
			promised, unknown = held.View, false
		}
		return other != r && (unknown || promised > v)
	})
}

// startNewEpoch ends the epoch after an operator has accepted the loss of everything beyond the
// source's copy.
func (c *Core) startNewEpoch(e Epoch, source Source) {
	switch held := c.ownCopy(); {
	case source == (Source{}) || held == (Copy{}):
		c.endEpoch(e, source)
	case c.status == Normal:
		c.leaveView(c.promised + 1) // the decision will arrive again
	default:
		c.carryCopy(e, source)
	}
}

// carryCopy keeps the copy of this replica for the new epoch. It applies the rest of the log, as
// far as the source's copy certainly has it. It keeps what follows, too: if the source fails before
// the new epoch is on disk, this may be the only one of the f+1 disks that is left with an entry.
func (c *Core) carryCopy(e Epoch, source Source) {
	carried, rest, end := c.carried, c.unapplied, c.carried.Chosen
	if c.status == Changing || c.salvaged {
		end, rest = c.log.chosen, nil
		switch {
		case source.Replica == c.cfg.Self && !source.Overtaken:
			end = c.log.last()
		case source.View == c.lastNormal: // the source has the same entries, as far as its log reaches
			end = max(end, min(source.Op, c.log.last()))
		}
		for op := c.log.delivered + 1; op <= c.log.last(); op++ {
			rest = append(rest, Entry{op, c.log.at(op)})
		}
		carried = Copy{View: c.lastNormal, Op: c.log.last(), Damaged: c.salvaged && c.damaged}
	}
	next := &Core{
		cfg: c.cfg, members: c.members, now: c.now, incarnation: c.incarnation + 1, vector: make([]Incarnation, c.members.size()),
		formation: Formation{DiskID: c.cfg.Rand.Uint64() | 1, Epoch: e, LossEpoch: e, Source: source},
		founding:  c.founding, status: Forming, carried: carried, summary: c.summary, claimOp: c.claimOp, takeCells: c.takeCells, identify: c.identify, leases: c.leases,
		reads: c.reads, ignored: c.ignored, reportedRole: c.reportedRole, clocks: c.clocks,
	}
	next.vector[c.cfg.Self] = next.incarnation
	next.presence.since, next.presence.ledAt = c.now, c.presence.ledAt
	next.proposals.record = c.proposals.record
	next.out, next.unapplied = Ready{Unstage: c.xfer.hasSnapshot()}, rest
	*c = *next
	c.followers = newTracker(&c.members, &c.cfg)
	c.applyCarried(end)
	c.emptyLog()
	c.startForming()
	c.save()
}

// applyCarried hands the entries of the carried copy to the state machine, up to an op.
func (c *Core) applyCarried(end Op) {
	for len(c.unapplied) > 0 && c.unapplied[0].Op <= end {
		c.out.Chosen, c.unapplied = append(c.out.Chosen, c.unapplied[0]), c.unapplied[1:]
	}
	c.carried.Chosen = max(c.carried.Chosen, end)
}

// holdsSource reports whether the carried copy is the one that the decision names. After a restart
// the source can have less. Others may then have more, so there must be another decision.
func (c *Core) holdsSource() bool {
	return c.carried.View == c.formation.Source.View && c.carried.Op >= c.formation.Source.Op
}

// enterEpoch begins to take part in a new epoch, with the log with which the epoch begins.
func (c *Core) enterEpoch() {
	c.save()
	c.emptyLog()
	switch {
	case c.formation.Source == (Source{}):
		c.become(Normal)
		c.enterView()
	case c.formation.Source.Replica == c.cfg.Self && c.HoldsCopy() && c.holdsSource():
		c.applyCarried(c.formation.Source.Op)
		c.log.delivered++
		c.log.base, c.log.chosen = c.log.delivered, c.log.delivered
		c.recordSnapshot(c.log.delivered)
		c.out.Begin, c.out.Merged = c.log.delivered, c.mergeCopies()
		c.merged += uint64(len(c.out.Merged))
		c.become(Normal)
		c.enterView()
	default:
		c.founder, c.poll = true, formPoll{}
		c.become(Recovering)
		c.startLossDetection()
		c.startRecovery()
	}
}
