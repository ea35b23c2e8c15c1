package paxos

// origin tells why a replica has no log, and so where it gets one.
type origin uint8

const (
	// bootstrapped: it is a bootstrap node of its generation, and has acknowledged nothing in it.
	bootstrapped origin = iota + 1
	// lostState: it has restarted without its complete log.
	lostState
	// lostDisk: it has lost its promise, too, and does not know its incarnation.
	lostDisk
)

// boot enters the initial status.
func (c *Core) boot() {
	switch saved := c.saved(); {
	case saved != nil && saved.Complete:
		c.resume(saved)
	case c.formation.Stage == Served:
		c.begin(c.formation, lostState)
	case c.formation.DiskID == 0:
		c.formation.DiskID = c.cfg.Rand.Uint64() | 1
		c.save()
		fallthrough
	default:
		c.startForming()
	}
}

// begin ends the status Forming, and begins the log of this replica in a group that may have
// served. The first start, a restart without the log, a new disk and a loss of data all end here.
//
// A bootstrap node takes part at once if it has the log with which the generation begins: an empty
// one, or its own copy. Any other replica recovers. One with a new disk writes nothing to it until
// it knows its incarnation, so that a restart in between begins again.
func (c *Core) begin(group Formation, why origin) {
	log, journal, kept := c.log, c.journal, c.recovery.hasLog()
	if why != lostState {
		c.formation, c.promised = group, group.first(&c.members)
	}
	if why == bootstrapped {
		if group.Source == (Source{}) && group.Origin.Op == 0 {
			c.blankStart.in = c.incarnation
		}
		c.save()
	}
	c.emptyLog()
	if why == bootstrapped && c.openLog(&group.Source) {
		c.become(Normal)
		c.enterView()
		return
	}
	c.become(Recovering)
	c.recovery, c.poll = recoveryState{origin: why}, formPoll{}
	if kept {
		c.keepLog(log, journal)
	}
	c.loss.start(c.now.Add(c.cfg.Timing.Election))
	if why == lostDisk {
		orphanage{c}.salvageOrphan()
		c.startPoll()
		return
	}
	if saved := c.saved(); saved != nil && why == lostState {
		c.salvage(saved)
	}
	c.startRecovery()
}

// emptyLog resets the log to the beginning of the epoch.
func (c *Core) emptyLog() {
	c.log = newLog(c.formation.Epoch.Base(), nil, &c.cfg.Limits)
	c.journal.recordState(c.log.delivered, Empty)
}

// openLog turns the empty log into the one with which the generation begins. It returns false if
// this replica does not have that.
func (c *Core) openLog(source *Source) bool {
	if *source == (Source{}) {
		return true
	}
	if source.Replica != c.cfg.Self || !c.carried.covers(source) {
		return false
	}
	c.out.Chosen = c.carried.apply(c.out.Chosen, source.Op)
	c.log = newLog(c.log.base+1, nil, &c.cfg.Limits)
	c.recordSnapshot(c.log.delivered)
	own := &formAnswer{FormReply: FormReply{Copy: c.carried.describe(), Proposals: c.proposals.recorded().Commands()}}
	c.out.Begin, c.out.Merged = c.log.delivered, c.loss.copies(&c.members, own).merge(source)
	c.out.Cold = c.loss.copies(&c.members, own).complete(source)
	c.merged += uint64(len(c.out.Merged))
	return true
}

// end ends this core. The replica starts again from its promise, in the next incarnation.
func (c *Core) end(next Status) {
	c.incarnation++
	c.out = Ready{Ended: true}
	c.save()
	c.ended, c.status, c.loss = true, next, lossDetector{}
}
