package paxos

import "slices"

// The end of a follower's log. While the offload is armed it owns the end of the log. It
// acknowledges the next op in the name of this replica when an Accept arrives, and user space
// learns of that later. User space sometimes has to append an op itself, because the entry was too
// large, arrived early, or could not be handled by the offload. It then first claims the op from
// the offload. So no op has two owners, and the offload continues after it.

// offloadState is what a core knows about its offload.
type offloadState struct {
	claim func(op Op, entry []byte) bool // see SetClaim
	// armed is set while the offload may act. rearm is set if it must be given a new configuration.
	// proposals: it may record proposals, too.
	armed, rearm, proposals bool
	// tail is the last op that was handed to the offload, acknowledged by it, or claimed from it.
	// Invariant: while a follower's offload is armed, tail is the end of its log.
	tail Op
}

// arm hands the end of the log to the offload.
func (o *offloadState) arm(last Op) { o.armed, o.rearm, o.tail = true, true, last }

// take claims an op. It returns false if the offload has already taken it.
func (o *offloadState) take(op Op, entry []byte) bool {
	if o.claim != nil && !o.claim(op, entry) {
		return false
	}
	o.tail = op
	return true
}

// SetClaim sets the function that claims the next op from the offload before the core appends it to
// a follower's log. It returns false if the offload has already taken the op, which then arrives as
// an Accept with Acked set. Without the function there is no offload.
func (c *Core) SetClaim(claim func(op Op, entry []byte) bool) { c.offload.claim = claim }

// RecordClaimed writes the log to the journal, and the op that is being claimed. The function of
// [Core.SetClaim] calls it before it claims the op. As soon as that is done, the offload
// acknowledges later ops, and with them all earlier ones. If the offload has already taken the op,
// its entry is the same.
func (c *Core) RecordClaimed(write func(*JournalRecords) error) error {
	j := &c.journal
	if j.enter {
		violated("op %d is claimed before view %d is in the journal", c.journal.claiming.Op, c.lastNormal)
	}
	if j.last >= c.journal.claiming.Op {
		return nil
	}
	r := c.newRecords()
	r.Entries = append(r.Entries, c.journal.claiming)
	j.entries = r.Entries
	if err := write(r); err != nil {
		return err
	}
	j.last = c.journal.claiming.Op
	c.proposals.saved()
	return nil
}

// appendClaimed appends an entry to a follower's log. It returns false if the offload has already
// taken the op.
func (c *Core) appendClaimed(op Op, body []byte) bool {
	c.journal.claiming = Entry{op, body}
	if !c.offload.take(op, body) {
		return false
	}
	c.log.append(body)
	return true
}

// ArmConfig returns what the offload must be armed with now. It returns false if the offload must
// not act. It is complete: cells that were freed before are not reported again.
func (c *Core) ArmConfig() (a Arm, may bool) {
	if !c.offload.armed || c.status != Normal || c.fencing || c.ended {
		return a, false
	}
	if c.cfg.Journal && c.journal.enter {
		return a, false // what it acknowledged would be under a view that the journal does not have
	}
	c.offload.proposals = c.offloadsProposals()
	c.proposals.takeFreed()
	return Arm{View: c.lastNormal, Leader: c.members.leader(c.lastNormal), Last: c.log.last(), Vector: slices.Clone(c.vector),
		Proposals: c.offload.proposals, Taken: c.proposals.recorded().Cells()}, true
}

// requestArm asks the owner to arm the offload if the configuration has changed. The offload checks
// the incarnations that were known when it was armed: a follower's that of its leader, a leader's
// those of all followers.
func (c *Core) requestArm() {
	if !c.offload.rearm && c.offload.proposals == c.offloadsProposals() {
		return
	}
	c.offload.rearm = false
	if a, may := c.ArmConfig(); may {
		c.out.Arm = &a
	}
}

// rearmAfterRestart arms the offload again if it checks the incarnation of a replica that has
// restarted.
func (c *Core) rearmAfterRestart(r ReplicaID) {
	if c.leads() || c.follows() && r == c.members.leader(c.lastNormal) {
		c.offload.rearm = true
	}
}

// Acks returns the last op of the log. On a leader it also appends the op that each replica has
// acknowledged in this view; its own entry is 0.
func (c *Core) Acks(to []Op) (last Op, acks []Op) {
	if c.leads() {
		for _, r := range c.members.all() {
			to = append(to, c.followers.acked(r))
		}
	}
	return c.log.last(), to
}

// checkTail panics if an op was appended to a follower's log that was not claimed from the offload.
func (c *Core) checkTail() {
	if c.offload.armed && c.status == Normal && !c.isLeader && c.offload.tail != c.log.last() {
		violated("the log ends at op %d, but only ops up to %d were claimed from the offload", c.log.last(), c.offload.tail)
	}
}
