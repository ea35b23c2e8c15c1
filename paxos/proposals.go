package paxos

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/paxos/ir"
	"github.com/anodekv/anode/paxos/wire"
)

// Proposals, for early decisions. Package ir describes the idea. A follower records proposals of
// clients while it is in status Normal. What it has recorded is a part of its vote for the next
// view. The new leader appends what may have been decided early before it opens the view, so that
// no client sees a state without it.
//
// A recorded proposal is written to the journal, like an entry, before anybody learns of it. So a
// replica that restarts has the proposals of the last view that it has entered, and no others.

// forwardAfter is how much longer than usual a proposal may be missing in the log before the
// follower sends it to the leader. The client may have failed before the leader got it. Until it is
// in the log, it keeps the follower from recording others that conflict.
const forwardAfter = 10 * wire.Millisecond

// proposals are the recorded proposals, and what the journal does not have of them yet.
type proposals struct {
	record ir.Record
	// compared is the last op whose commands were removed from the record. While the record is
	// empty, no entry needs to be compared.
	compared Op
	added    []ir.Proposal
	settled  []ir.ID
	// offloaded: the offload may record proposals, too. freed are the cells that it can use again.
	offloaded bool
	freed     []wire.Cell
	lag       proposalLag
}

// SetIdentify sets the function that returns the ID of the transaction which a command executes or
// votes on, and false for other commands. Without it, the replica records no proposals.
func (c *Core) SetIdentify(identify func(command []byte) (ir.ID, bool)) { c.identify = identify }

func (p *proposals) unsaved() bool { return len(p.added)+len(p.settled) > 0 }

// Record records a proposal, or finds it in the log. The caller has found that the applied state
// does not know it. Record reports whether this replica holds the proposal in the view and with the
// incarnation that [Core.Standing] returns now. The reply to the client may say so after the duties
// of the next Ready.
func (c *Core) Record(now Time, p ir.Proposal) bool {
	c.now = now
	if !c.records() {
		return false
	}
	if command := c.findCommand(p.ID); command != nil {
		return bytes.Equal(command, p.Command)
	}
	c.settleProposals() // the log may just have got one that conflicts
	n := c.proposals.record.Len()
	if !c.proposals.record.Add(p, c.forwardTime()) {
		return false
	}
	if c.proposals.record.Len() > n && !c.take(p.Cells) {
		c.proposals.record.Settle(p.ID)
		return false
	}
	c.proposals.lag.recorded(now, p.ID)
	if c.cfg.Journal && c.proposals.record.Len() > n {
		c.proposals.added = append(c.proposals.added, c.proposals.record.Last())
	}
	return true
}

// records reports whether this replica may claim to hold a proposal. With AwaitSync it would have
// to wait for the disk, like for an entry, and an early decision would not be early.
func (c *Core) records() bool {
	return c.identify != nil && !c.ended && c.follows() && !c.cfg.AwaitSync && !c.journal.lags
}

// findCommand returns the command with an ID among the entries that were not returned in
// Ready.Chosen, or nil.
func (c *Core) findCommand(id ir.ID) (found []byte) {
	c.eachCommand(c.log.delivered, func(other ir.ID, command []byte) {
		if other == id && found == nil {
			found = command
		}
	})
	return found
}

// eachCommand calls do for each transaction in the entries after op.
func (c *Core) eachCommand(op Op, do func(ir.ID, []byte)) {
	var b Batch
	for op = max(op, c.log.base); op < c.log.last(); {
		op++
		if DecodeBatch(c.log.at(op), &b) != nil {
			continue
		}
		for _, command := range b.Commands {
			if id, ok := c.identify(command); ok {
				do(id, command)
			}
		}
	}
}

// settleProposals removes the proposals that the log has. Their entries are written to the journal
// before anybody can learn that the proposals are gone.
func (c *Core) settleProposals() {
	p := &c.proposals
	if p.record.Len() > 0 && c.identify != nil {
		c.eachCommand(p.compared, func(id ir.ID, _ []byte) { c.Settle(id) })
	}
	p.compared = c.log.last()
}

// Settle removes a proposal that the log or the applied state knows.
func (c *Core) Settle(id ir.ID) {
	c.proposals.lag.settled(c.now, id)
	cells, ok := c.proposals.record.Settle(id)
	if c.Free(cells); ok && c.cfg.Journal {
		c.proposals.settled = append(c.proposals.settled, id)
	}
}

// RecordAcked records a proposal that the offload has recorded. Its client may know that already.
// So this is possible while a fence is pending, too, and the next vote contains the proposal.
func (c *Core) RecordAcked(now Time, p ir.Proposal) {
	c.now = now
	switch {
	case c.ended:
	case !c.armed || c.status != Normal:
		violated("the offload recorded a proposal without being armed, status %v", c.status)
	case c.findCommand(p.ID) != nil:
		c.Free(p.Cells)
	case !c.proposals.record.AddAcked(p, c.forwardTime()):
		violated("the offload recorded proposal %v, which conflicts with another one", p.ID)
	default:
		if c.proposals.lag.recorded(now, p.ID); c.cfg.Journal {
			c.proposals.added = append(c.proposals.added, c.proposals.record.Last())
		}
	}
}

// SetTake sets the function that takes the cells of a proposal from the offload before the core
// records it. It returns false if the offload may have recorded one that conflicts. Without the
// function there is no offload.
func (c *Core) SetTake(take func(cells []wire.Cell) bool) { c.takeCells = take }

// take takes the cells of a proposal from the offload. Those that the next Ready would make free
// stay taken instead. So a proposal can follow one that conflicts within the same turn.
func (c *Core) take(cells []wire.Cell) bool {
	p := &c.proposals
	if c.takeCells == nil {
		return true
	}
	others := slices.DeleteFunc(slices.Clone(cells), func(cell wire.Cell) bool { return slices.Contains(p.freed, cell) })
	if !c.takeCells(others) {
		return false
	}
	p.freed = slices.DeleteFunc(p.freed, func(cell wire.Cell) bool { return slices.Contains(cells, cell) })
	return true
}

// Free lets the offload use the cells of a proposal that is gone, after the next Ready.
func (c *Core) Free(cells []wire.Cell) { c.proposals.freed = append(c.proposals.freed, cells...) }

// offloadsProposals reports whether the offload may record proposals.
func (c *Core) offloadsProposals() bool {
	return c.armed && c.follows() && c.identify != nil && c.proposals.record.Open()
}

// Overdue returns the proposals that should have been in the log for some time. The caller removes
// those that the applied state knows with [Core.Settle], and sends the others to the leader with
// [Core.Forward]. A replica that copies the log learns first what the log has.
func (c *Core) Overdue(now Time) []ir.Proposal {
	c.now = now
	if !c.follows() || c.xfer.active() {
		return nil
	}
	return c.proposals.record.Overdue(now, c.forwardTime())
}

// Forward sends a proposal to the leader, which handles it like a request of the client.
func (c *Core) Forward(p ir.Proposal) {
	c.send(c.members.leader(c.lastNormal), frame(wire.KindForward, c.lastNormal, 0, 0, p.Command))
}

// loadProposals takes over the saved proposals. Their cells are not known. So this replica records
// no others until the log has these.
func (c *Core) loadProposals(s *SavedState) {
	for _, p := range s.Proposals {
		c.proposals.record.Restore(p, c.now)
	}
	c.proposals.compared = c.log.base
}

// resetProposals begins an empty record, for the promised view. A replica that has lost a part of
// its state may enter the view again in which it had recorded proposals. Then the journal still has
// them.
func (c *Core) resetProposals() {
	old := c.proposals
	c.proposals = proposals{compared: c.log.last()}
	if c.cfg.Journal && c.lastNormal == c.promised {
		c.proposals.settled = old.settled
		for _, p := range old.record.Proposals() {
			c.proposals.settled = append(c.proposals.settled, p.ID)
		}
	}
}

// mergeVotes returns the proposals that may have been decided early in the view of the best log.
// Voters that were not in this view have recorded none in it. What was decided in earlier views is
// in the log.
func (c *Core) mergeVotes(best View) [][]byte {
	votes, records := 0, [][][]byte(nil)
	for _, v := range c.change.votes {
		if v == nil {
			continue
		}
		votes++
		if v.lastNormal == best {
			records = append(records, v.proposals)
		}
	}
	return c.members.mergeRecords(records, votes)
}

// appendMerged appends the merged proposals to the log of a new leader, unless the log has them. If
// they are older than the log, they have no effect, because the state remembers transactions.
func (c *Core) appendMerged() {
	rest := c.change.merged
	if len(rest) == 0 || c.identify == nil {
		return
	}
	c.eachCommand(c.log.base, func(_ ir.ID, command []byte) {
		rest = slices.DeleteFunc(rest, func(p []byte) bool { return bytes.Equal(p, command) })
	})
	c.merged += uint64(len(rest))
	for len(rest) > 0 {
		n, size := c.cut(rest)
		c.log.own(batchBody.Append(c.log.cut(size), &Batch{Proposed: c.Wall(c.now), Commands: rest[:n]}))
		rest = rest[n:]
	}
}

// EarlyTerms returns what an early reply of this leader names: its view, and the incarnations of
// all members. A proposal that a follower has recorded in an earlier incarnation does not count,
// because the follower may have lost it. EarlyTerms returns false if there must be no early
// replies, because the last entries do not count as durable here.
func (c *Core) EarlyTerms() (View, []Incarnation, bool) {
	if !c.serving() || c.members.alone() || c.cfg.AwaitSync || c.journal.lags {
		return 0, nil, false
	}
	return c.lastNormal, c.vector, true
}

// Logged returns how many of the commands that this leader has accepted in its view are in the log.
// They are in the order in which they were proposed.
func (c *Core) Logged() uint64 { return c.lead.logged }
