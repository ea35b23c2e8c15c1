package paxos

import "math"

// NextDeadline returns when [Core.Tick] must be called next if no message arrives. Until then, the
// owner can sleep. While something other than normal operation is in progress, that is at once: the
// owner then calls Tick every few milliseconds.
//
// Some work only needs a Tick now and then, and has no deadline of its own. It is done with the
// heartbeats.
func (c *Core) NextDeadline() Time {
	switch {
	case !c.inNormalOperation():
		return c.now
	case c.leads(): // when something must be sent, or sent again
		at := min(c.heartbeatDue(), c.delayedUntil())
		return c.followers.resendDeadline(c.reads.deadline(at), c.log.last())
	}
	if _, at, ok := c.fitness.NextProbe(); ok {
		return min(at, c.detector.heard.Add(c.cfg.Timing.Election+1))
	}
	return c.detector.heard.Add(c.cfg.Timing.Election + 1)
}

// inNormalOperation reports whether this replica leads, or follows a live leader, and nothing else
// is in progress.
func (c *Core) inNormalOperation() bool {
	return !c.ended && !c.fencing && c.status == Normal && !c.xfer.active() && c.hasLeader() && !c.loss.running()
}

// delayedUntil returns when a Ready asks for the next write, or logs an entry that the throttle
// holds back.
func (c *Core) delayedUntil() Time {
	at := Time(math.MaxInt64)
	if due, ok := c.writeDue(); ok {
		at = due
	}
	if c.lead.queue.len() > 0 && c.now < c.followers.nextEntryAt() {
		at = min(at, c.followers.nextEntryAt())
	}
	return at
}
