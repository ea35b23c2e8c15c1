package paxos

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/ir"
	"github.com/anodekv/anode/paxos/times"
)

// proposals are the recorded proposals, and what the journal does not have of them yet.
type proposals struct {
	cfg       *Config
	identify  func(command []byte) (ir.ID, bool) // see SetIdentify
	takeCells func([]wire.Cell) bool             // see SetTake

	record ir.Record
	// compared is the last op whose commands were removed from the record. While the record is
	// empty, no entry needs to be compared.
	compared Op
	added    []ir.Proposal
	settled  []ir.ID
	// freed are the cells that the offload can use again.
	freed []wire.Cell
	lag   proposalLag
}

// reset begins an empty record after the end of the log. A replica that has lost a part of its
// state may enter the same view again. Then the journal still has the proposals of that view.
func (p *proposals) reset(last Op, sameView bool) {
	old := *p
	*p = proposals{cfg: p.cfg, identify: p.identify, takeCells: p.takeCells, compared: last}
	if p.cfg.Journal && sameView {
		p.settled = old.settled
		for _, proposal := range old.record.Proposals() {
			p.settled = append(p.settled, proposal.ID)
		}
	}
}

// carried returns what a replica keeps beside its copy for a new epoch.
func (p *proposals) carried() proposals {
	return proposals{cfg: p.cfg, identify: p.identify, takeCells: p.takeCells, record: p.record}
}

// load takes over the saved proposals, for a log that begins after base. Their cells are not known.
// So this replica records no others until the log has these.
func (p *proposals) load(now Time, saved []ir.Proposal, base Op) {
	for _, proposal := range saved {
		p.record.Restore(proposal, now)
	}
	p.compared = base
}

func (p *proposals) setIdentify(identify func([]byte) (ir.ID, bool)) { p.identify = identify }

func (p *proposals) setTake(take func([]wire.Cell) bool) { p.takeCells = take }

func (p *proposals) enabled() bool { return p.identify != nil }

// recorded returns the record, for reading.
func (p *proposals) recorded() *ir.Record { return &p.record }

// overdue returns the proposals that are to be sent to the leader now.
func (p *proposals) overdue(now Time) []ir.Proposal { return p.record.Overdue(now, p.forwardTime(now)) }

// changes returns what the journal does not have yet.
func (p *proposals) changes() (added []ir.Proposal, settled []ir.ID) { return p.added, p.settled }

func (p *proposals) unsaved() bool { return len(p.added)+len(p.settled) > 0 }

func (p *proposals) saved() { p.added, p.settled = nil, nil }

// add records a proposal unless it conflicts, and reports whether the record or the log has it.
func (p *proposals) add(now Time, log *oplog, proposal ir.Proposal) bool {
	if logged, other := p.find(log, proposal); logged || other {
		return logged
	}
	p.settleLogged(now, log) // the log may just have got one that conflicts
	n := p.record.Len()
	if !p.record.Add(proposal, p.forwardTime(now)) {
		return false
	}
	if p.record.Len() > n && !p.take(proposal.Cells) {
		p.record.Settle(proposal.ID)
		return false
	}
	p.lag.recorded(now, proposal.ID)
	if p.cfg.Journal && p.record.Len() > n {
		p.saveLast()
	}
	return true
}

// addAcked records a proposal that the offload has recorded, unless the log has it.
func (p *proposals) addAcked(now Time, log *oplog, proposal ir.Proposal) {
	switch logged, _ := p.find(log, proposal); {
	case logged:
		p.free(proposal.Cells)
	case !p.record.AddAcked(proposal, p.forwardTime(now)):
		violated("the offload recorded proposal %v, which conflicts with another one", proposal.ID)
	default:
		if p.lag.recorded(now, proposal.ID); p.cfg.Journal {
			p.saveLast()
		}
	}
}

// saveLast lets the journal get the proposal that was recorded last. There it replaces an earlier
// one with its ID. The end of that one is not written, because it would remove both.
func (p *proposals) saveLast() {
	last := p.record.Last()
	p.added = append(p.added, last)
	p.settled = slices.DeleteFunc(p.settled, func(id ir.ID) bool { return id == last.ID })
}

// find reports whether the entries that were not returned in Ready.Chosen have the command of a
// proposal, and whether they have another one with its ID.
func (p *proposals) find(log *oplog, proposal ir.Proposal) (logged, other bool) {
	p.eachCommand(log, log.delivered, func(id ir.ID, command []byte) {
		if id == proposal.ID {
			same := bytes.Equal(command, proposal.Command)
			logged, other = logged || same, other || !same
		}
	})
	return logged, other
}

// eachCommand calls do for each transaction in the entries after op.
func (p *proposals) eachCommand(log *oplog, op Op, do func(ir.ID, []byte)) {
	var b Batch
	for op = max(op, log.base); op < log.last(); {
		op++
		if DecodeBatch(log.at(op), &b) != nil {
			continue
		}
		for _, command := range b.Commands {
			if id, ok := p.identify(command); ok {
				do(id, command)
			}
		}
	}
}

// settleLogged removes the proposals that the log has. Their entries are written to the journal
// before anybody can learn that the proposals are gone. An ID does not suffice: a user who has
// copied it would remove a proposal that was decided on the fast path.
func (p *proposals) settleLogged(now Time, log *oplog) {
	if p.record.Len() > 0 && p.identify != nil {
		p.eachCommand(log, p.compared, func(id ir.ID, command []byte) {
			if p.record.Holds(id, command) {
				p.settle(now, id)
			}
		})
	}
	p.compared = log.last()
}

func (p *proposals) settle(now Time, id ir.ID) {
	p.lag.settled(now, id)
	cells, ok := p.record.Settle(id)
	if p.free(cells); ok && p.cfg.Journal {
		p.settled = append(p.settled, id)
	}
}

// take takes the cells of a proposal from the offload. Those that the next Ready would make free
// stay taken instead. So a proposal can follow one that conflicts within the same iteration.
func (p *proposals) take(cells []wire.Cell) bool {
	if p.takeCells == nil {
		return true
	}
	others := slices.DeleteFunc(slices.Clone(cells), func(cell wire.Cell) bool { return slices.Contains(p.freed, cell) })
	if !p.takeCells(others) {
		return false
	}
	p.freed = slices.DeleteFunc(p.freed, func(cell wire.Cell) bool { return slices.Contains(cells, cell) })
	return true
}

func (p *proposals) free(cells []wire.Cell) { p.freed = append(p.freed, cells...) }

// takeFreed returns the cells that were freed since the last call.
func (p *proposals) takeFreed() (cells []wire.Cell) {
	cells, p.freed = p.freed, nil
	return cells
}

// forwardTime returns when a proposal that the log lacks now is to be sent to the leader. It
// follows the round trip.
func (p *proposals) forwardTime(now Time) Time {
	return now.Add(min(p.lag.Timeout(times.ForwardAfter), max(times.ForwardAfter, p.cfg.Timing.RetransmitMax)))
}

// proposalLag measures by how much proposals precede their log entries at a follower. That is up to
// one round trip to the leader, depending on where the client is. One proposal at a time is timed.
type proposalLag struct {
	rtt.Estimate
	timing bool
	id     ir.ID
	since  Time
}

func (l *proposalLag) recorded(now Time, id ir.ID) {
	if !l.timing {
		l.timing, l.id, l.since = true, id, now
	}
}

func (l *proposalLag) settled(now Time, id ir.ID) {
	if l.timing && id == l.id {
		l.timing = false
		l.Add(now.Sub(l.since))
	}
}
