package paxos

// NextDeadline returns when [Core.Tick] must be called next if no message arrives. Until then, the
// owner can sleep. While something other than normal operation is in progress, that is at once: the
// owner then calls Tick every few milliseconds.
//
// Some work only needs a Tick now and then, and has no deadline of its own. It is done with the
// heartbeats.
func (c *Core) NextDeadline() Time {
	switch {
	case c.ended || c.fencing || c.status != Normal || c.xfer.active() || !c.hasLeader() || c.loss.running():
		return c.now
	case c.leads():
		return c.leaderDeadline()
	}
	if _, at, ok := c.fitness.NextProbe(); ok {
		return min(at, c.detector.heard.Add(c.cfg.Timing.Election+1))
	}
	return c.detector.heard.Add(c.cfg.Timing.Election + 1)
}

// leaderDeadline returns when something must be sent, or sent again.
func (c *Core) leaderDeadline() Time {
	at := c.heartbeatDue()
	if due, ok := c.writeDue(); ok {
		at = min(at, due)
	}
	if next := c.followers.nextEntryAt(); c.lead.queue.len() > 0 && c.now < next {
		at = min(at, next)
	}
	return c.followers.resendDeadline(c.reads.deadline(at), c.log.last())
}
