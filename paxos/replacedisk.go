package paxos

// Recovery after the loss of a disk. The replica recovers like one that has restarted, but does not
// know its incarnation. Messages of earlier incarnations may still be on their way, and would count
// unless the new incarnation is higher. Every incarnation that ever bound the replica was known to
// f+1 others before: a recovery needs their answers, and bootstrap nodes learn each other's when
// they form. So the replica asks for the crash vectors of f+1 replicas that have their state, and
// takes a higher one than all of them.
//
// It is the next multiple of 65,536. With a journal a replica takes part again as soon as it has
// restarted, so its last incarnations may be known to fewer replicas, or to none that answers.

// incarnationJump is more than a replica will ever restart while the others do not notice.
const incarnationJump = 1 << 16

// tryTakeIncarnation begins the recovery once f+1 replicas that have their state have answered. The
// incarnation is on disk before any other replica learns of it. The replica also promises the
// highest view that was heard of, because the lost disk may have held that promise.
func (c *Core) tryTakeIncarnation() {
	answers, highest := c.poll.withState(&c.formation), c.incarnation
	if !c.members.isMajority(len(answers)) {
		return
	}
	for _, a := range answers {
		c.learnVector(a.Vector)
		highest, c.promised = max(highest, a.Vector[c.cfg.Self]), max(c.promised, a.view)
	}
	c.incarnation = (highest/incarnationJump + 1) * incarnationJump
	c.vector[c.cfg.Self] = c.incarnation
	c.recovery.knowsIncarnation()
	c.poll = formPoll{}
	c.save()
	c.startRecovery()
}
