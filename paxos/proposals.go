package paxos

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/ir"
)

// Proposals, for the fast path. Package ir describes the idea. A follower records proposals of
// clients while it is in status Normal. What it has recorded is a part of its vote for the next
// view. The new leader appends what may have been decided on the fast path before it opens the
// view, so that no client sees a state without it.
//
// A recorded proposal is written to the journal, like an entry, before anybody learns of it. So a
// replica that restarts has the proposals of the last view that it has entered, and no others.

// SetIdentify sets the function that returns the ID of the transaction which a command executes or
// votes on, and false for other commands. Without it, the replica records no proposals.
func (c *Core) SetIdentify(identify func(command []byte) (ir.ID, bool)) {
	c.proposals.setIdentify(identify)
}

// Record records a proposal, or finds it in the log. The caller has found that the applied state
// does not know it. Record reports whether this replica holds the proposal in the view and with the
// incarnation that [Core.Standing] returns now. The reply to the client may say so after the duties
// of the next Ready, but see [Config.HoldsReplies].
func (c *Core) Record(now Time, p ir.Proposal) bool {
	c.agenda.openLog()
	c.now = now
	p.Time = c.clocks.wall(c.cfg.Self, now)
	return c.records() && !c.space.short(now) && c.proposals.add(now, &c.log, p)
}

// records reports whether this replica may claim to hold a proposal.
func (c *Core) records() bool {
	return c.proposals.enabled() && !c.ended && c.follows() && c.cfg.savesProposals() && !c.journal.lags
}

// savesProposals reports whether a proposal is durable when the reply to it leaves.
func (c *Config) savesProposals() bool { return !c.AwaitSync || c.HoldsReplies }

// Settle removes a proposal that the log or the applied state knows.
func (c *Core) Settle(id ir.ID) {
	c.agenda.open()
	c.proposals.settle(c.now, id)
}

// RecordAcked records a proposal that the offload has recorded. Its client may know that already.
// So this is possible while a fence is pending, too, and the next vote contains the proposal.
func (c *Core) RecordAcked(now Time, p ir.Proposal) {
	c.agenda.openLog()
	c.now = now
	switch {
	case c.ended:
	case !c.offload.armed || c.status != Normal:
		violated("the offload recorded a proposal without being armed, status %v", c.status)
	default:
		p.Time = c.clocks.wall(c.cfg.Self, now)
		c.proposals.addAcked(now, &c.log, p)
	}
}

// SetTake sets the function that takes the cells of a proposal from the offload before the core
// records it. It returns false if the offload may have recorded one that conflicts. Without the
// function there is no offload.
func (c *Core) SetTake(take func(cells []wire.Cell) bool) { c.proposals.setTake(take) }

// Free lets the offload use the cells of a proposal that is gone, after the next Ready.
func (c *Core) Free(cells []wire.Cell) {
	c.agenda.openLog()
	c.proposals.free(cells)
}

// offloadsProposals reports whether the offload may record proposals.
func (c *Core) offloadsProposals() bool {
	return c.offload.armed && c.follows() && c.proposals.enabled() && c.proposals.recorded().Open()
}

// Overdue returns the proposals that should have been in the log for some time. The caller removes
// the proposals that the applied state knows with [Core.Settle], and sends the rest to the leader
// with [Core.Forward]. A replica that copies the log learns first what the log has.
func (c *Core) Overdue(now Time) []ir.Proposal {
	c.now = now
	if !c.follows() || c.xfer.active() || c.space.rests(now) {
		return nil
	}
	return c.proposals.overdue(now)
}

// Forward sends a proposal to the leader, which handles it like a request of the client.
func (c *Core) Forward(p ir.Proposal) {
	c.agenda.open()
	c.send(c.members.leader(c.lastNormal), frame(wire.KindForward, c.lastNormal, 0, 0, p.Command))
}

// appendMerged appends the merged proposals to the log of a new leader, unless the log has them. If
// they are older than the log, they have no effect, because the state remembers transactions.
func (c *Core) appendMerged() {
	rest := c.change.merged
	if len(rest) == 0 || !c.proposals.enabled() {
		return
	}
	if c.conf.lastChange(&c.log) != nil {
		return // an early reply needs an entry, and that is before the change
	}
	c.proposals.eachCommand(&c.log, c.log.base, func(_ ir.ID, command []byte) {
		rest = slices.DeleteFunc(rest, func(m ir.Merged) bool { return bytes.Equal(m.Command, command) })
	})
	c.merged += uint64(len(rest))
	present := max(c.Wall(c.now), c.clocks.ofVoters(c.change.votes[:], c.now))
	for _, m := range rest {
		b := Batch{Proposed: min(m.Time, present), Backdated: m.Time < present, Commands: [][]byte{m.Command}}
		_, size := c.cut(b.Commands)
		c.log.own(batchBody.Append(c.log.cut(size), &b))
	}
}

// EarlyTerms returns what an early reply of this leader names: its view, and the incarnations of
// all members. A proposal that a follower has recorded in an earlier incarnation does not count,
// because the follower may have lost it. EarlyTerms returns false if there must be no early
// replies, because the last entries do not count as durable here.
func (c *Core) EarlyTerms() (View, []Incarnation, bool) {
	if !c.serving() || c.members.alone() || !c.cfg.savesProposals() || c.journal.lags {
		return 0, nil, false
	}
	return c.lastNormal, c.vector, true
}

// Logged returns how many of the commands that this leader has accepted in its view are in the log.
// They are in the order in which they were proposed.
func (c *Core) Logged() uint64 { return c.lead.logged }
