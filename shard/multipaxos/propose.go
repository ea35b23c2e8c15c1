package multipaxos

import (
	"github.com/anodekv/anode/paxos/ir"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/tapir"
	"github.com/anodekv/anode/txn/twopc/leader"
	"github.com/anodekv/anode/txn/twopc/participant"
	"github.com/cespare/xxhash/v2"
)

// Proposals: transactions that clients send to all replicas, for early decisions. The leader
// handles them like other requests. A follower records them in the core, see paxos/proposals.go.
// This file tells the core what a command means.

// identify is the function for [paxos.Core.SetIdentify].
func identify(command []byte) (ir.ID, bool) {
	id, ok := participant.Identify(command)
	return ir.ID{Client: uint64(id.Client), Seq: id.Seq}, ok
}

// propose handles a transaction that a client has sent to all replicas.
func (e *Engine) propose(t replica.Instant, from wire.Caller, body []byte) {
	p, _ := wire.ParseProposal(body)
	if e.leader.Leads() {
		e.leader.ProposeFrom(t.Now, from, &p)
		return
	}
	view, incarnation := e.core.Standing()
	proposal, ok := e.read(&p)
	if e.state.Level() < participant.MergeLevel {
		ok = false // another member might not merge it
	}
	recorded := ok && e.core.Record(t.Now, proposal)
	if e.leader.CountProposal(recorded); !recorded {
		return // the client needs no reason: the log decides
	}
	reply := wire.Noted{ProposalID: p.ProposalID, View: view, Incarnation: incarnation}
	e.noted = append(e.noted, replica.Reply{To: from.Addr, Kind: wire.KindNoted, Body: reply.Append(nil), Ticket: from.Ticket})
}

// recordAcked takes over a proposal that the offload has recorded. The offload knows only the cells
// that the client has sent. If they are wrong, the proposal is dropped, before anybody can rely on
// it. Only its own client has received a reply about it.
func (e *Engine) recordAcked(t replica.Instant, body []byte) {
	p, _ := wire.ParseProposal(body)
	e.leader.CountProposal(true)
	if proposal, ok := e.read(&p); ok {
		e.core.RecordAcked(t.Now, proposal)
	} else {
		e.core.Free(p.Cells[:])
	}
}

// read is checkProposal, but returns false, too, if the state has the result or will never have
// one.
func (e *Engine) read(p *wire.Proposal) (ir.Proposal, bool) {
	return checkProposal(&e.decoder, p, e.settled)
}

// checkProposal converts a proposal for the record. It returns false if the head does not belong to
// the command, or if the transaction is settled.
func checkProposal(d *participant.Decoder, p *wire.Proposal, settled func(participant.Transaction) bool) (proposal ir.Proposal, ok bool) {
	c, bad := d.Decode(p.Command)
	if c != nil {
		defer d.Release(c)
	}
	transaction, ok := c.(participant.Transaction)
	if bad != nil || !ok || settled(transaction) {
		return proposal, false
	}
	id := transaction.ID()
	cells, ok := tapir.Cells(id, transaction.Work())
	head := wire.ProposalID{Client: uint64(id.Client), Seq: id.Seq, Hash: xxhash.Sum64(p.Command)}
	proposal = ir.Proposal{ID: ir.ID{Client: head.Client, Seq: head.Seq}, Command: p.Command, Cells: cells[:]}
	return proposal, ok && cells == p.Cells && head == p.ProposalID
}

// settled reports whether the state has the result of a transaction, or will never have one.
func (e *Engine) settled(t participant.Transaction) bool {
	_, known := e.state.Known(t)
	return known || !e.state.Awaits(t)
}

// remind sends proposals to the leader that its log should have had by now. Their clients may have
// failed before the leader got them.
func (e *Engine) remind(t replica.Instant) {
	for _, p := range e.core.Overdue(t.Now) {
		if e.awaits(p.Command) {
			e.core.Forward(p)
		} else {
			e.core.Settle(p.ID)
		}
	}
}

// forwarded takes a proposal that a follower misses in its log. The follower may be behind. So the
// leader ignores what its state has settled, or it would log the same command again and again.
func (e *Engine) forwarded(t replica.Instant, command []byte) {
	if e.leader.Leads() && e.awaits(command) {
		e.leader.Propose(t.Now, wire.Addr{}, &wire.Proposal{Command: command})
	}
}

// awaits reports whether the state may still execute a command.
func (e *Engine) awaits(command []byte) bool {
	c, _ := e.decoder.Decode(command)
	if c != nil {
		defer e.decoder.Release(c)
	}
	t, ok := c.(participant.Transaction)
	return ok && !e.settled(t)
}

// reportLogged tells the leader which of its commands are in the log, and what early replies name.
func (e *Engine) reportLogged() {
	total := e.core.Logged()
	if total < e.logged {
		e.logged = 0 // another term
	}
	var terms leader.Terms
	if view, incarnations, ok := e.core.EarlyTerms(); ok && e.state.Level() >= participant.MergeLevel {
		terms = leader.Terms{View: view, Incarnations: incarnations}
	}
	e.leader.Logged(total-e.logged, terms)
	e.logged = total
}
