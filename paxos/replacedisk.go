package paxos

// Recovery after the loss of a disk. The replica recovers like one that has restarted, but does not
// know its incarnation. Messages of earlier incarnations may still be on their way, and would count
// unless the new incarnation is higher. Every incarnation that ever bound the replica was known to
// f+1 others before: a recovery needs their answers, and founders learn each other's when they
// form. So the replica asks for the crash vectors of f+1 replicas that have their state, and takes
// a higher one than all of them.
//
// It is the next multiple of 65,536. With a journal a replica takes part again as soon as it has
// restarted, so its last incarnations may be known to fewer replicas, or to none that answers.

// incarnationJump is more than a replica will ever restart while the others do not notice.
const incarnationJump = 1 << 16

// startDiskReplacement begins to ask. Nothing is written to disk until the incarnation is known, so
// that a restart in between begins again.
func (c *Core) startDiskReplacement() {
	c.newDisk = true
	c.become(Recovering)
	c.emptyLog()
	c.recovery = recoveryState{highest: c.promised}
	c.startLossDetection()
	c.startPoll()
}

// tryTakeIncarnation chooses the incarnation once f+1 replicas that have their state have answered.
func (c *Core) tryTakeIncarnation() {
	n, highest, view := 0, c.incarnation, c.promised
	for _, a := range c.poll.answers {
		if a == nil || !c.hasState(a) {
			continue
		}
		n++
		highest = max(highest, a.Vector[c.cfg.Self])
		view = max(view, a.view)
	}
	if !c.members.isMajority(n) {
		return
	}
	for _, a := range c.poll.answers {
		if a != nil && c.hasState(a) {
			c.learnVector(a.Vector)
		}
	}
	c.recoverAs((highest/incarnationJump+1)*incarnationJump, view)
}

// hasState reports whether an answer comes from a member of this group that has its state.
func (c *Core) hasState(a *formAnswer) bool {
	return (a.Status == Normal || a.Status == Changing) && c.formation.sameGroup(&a.Formation)
}

// recoverAs begins the recovery with an incarnation, which is on disk before any other replica
// learns of it. It also promises the highest view that was heard of, because the lost disk may have
// held that promise.
func (c *Core) recoverAs(i Incarnation, v View) {
	c.newDisk = false
	c.poll = formPoll{}
	c.incarnation, c.vector[c.cfg.Self] = i, i
	c.promised = max(c.promised, v)
	c.save()
	c.startRecovery()
}
