package engine

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos/ir"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/tapir"
)

// Proposals: transactions that clients send to all replicas, for the fast path. The leader
// handles them like other requests. A follower records them in the core, see paxos/proposals.go.
// This file tells the core what a command means.

// identify is the function for [paxos.Core.SetIdentify].
func identify(command []byte) (ir.ID, bool) {
	id, ok := participant.Identify(command)
	return ir.ID{Client: uint64(id.Client), Seq: id.Seq}, ok
}

// SetSecrets sets the keys from which the keys of proposals are derived. The replica calls it
// before the first step. Without it, the engine records proposals in plaintext.
func (e *Engine) SetSecrets(secrets *seal.Keys) { e.secrets = secrets }

// propose handles a transaction that a client has sent to all replicas.
func (e *Engine) propose(t replica.Instant, from wire.Caller, body []byte) {
	p, _ := wire.ParseProposal(body)
	if e.leader.Leads() {
		e.leader.ProposeFrom(t.Now, from, &p, tapir.KeysOf(e.secrets, from.Ticket))
		return
	}
	view, incarnation := e.core.Standing()
	proposal, ok := e.read(&p, from.Ticket)
	recorded := ok && e.core.Record(t.Now, proposal)
	if e.leader.CountProposal(recorded); !recorded {
		return // the client needs no reason: the log decides
	}
	reply := wire.Noted{ProposalID: p.ProposalID, View: view, Incarnation: incarnation}
	e.noted = append(e.noted, replica.Reply{To: from.Addr, Kind: wire.KindNoted, Body: reply.Append(nil), Ticket: from.Ticket})
}

// recordAcked takes over a proposal that the offload has recorded. The offload knows only the cells
// that the client has sent. If they are wrong, the proposal is dropped, before anybody can rely on
// it. Only its own client has received a reply about it. The same holds if it does not decrypt.
func (e *Engine) recordAcked(t replica.Instant, f *wire.Frame) {
	p, _ := wire.ParseProposal(f.Body)
	e.leader.CountProposal(true)
	if proposal, ok := e.read(&p, f.Ticket); ok {
		e.core.RecordAcked(t.Now, proposal)
	} else {
		e.core.Free(p.Cells[:])
	}
}

// read is checkProposal for the record. All cells there must be under one key, or they would not
// show a conflict. Proposals under other keys are decided by the log.
func (e *Engine) read(p *wire.Proposal, ticket wire.Ticket) (ir.Proposal, bool) {
	keys := tapir.KeysOf(e.secrets, ticket)
	if keys.Cell != e.secrets.CellKey() {
		return ir.Proposal{}, false
	}
	return checkProposal(&e.decoder, &e.state.Reader, p, ticket.Credential, keys)
}

// checkProposal converts a proposal for the record. It returns false if the head does not belong to
// the command, if the command names another credential than its sender's, or if the transaction is
// settled. Permissions play no part: this replica may not have applied a grant that the leader has.
func checkProposal(d *participant.Decoder, state *participant.Reader, p *wire.Proposal, sender wire.CredentialID, keys tapir.Keys) (proposal ir.Proposal, ok bool) {
	c, bad := d.Decode(p.Command)
	if c != nil {
		defer d.Release(c)
	}
	transaction, ok := c.(participant.Transaction)
	if bad != nil || !ok || participant.CredentialOf(c) != sender || settled(state, transaction) {
		return proposal, false
	}
	id := transaction.ID()
	cells, ok := keys.Cells(id, transaction.Work())
	head := keys.Head(id, p.Command)
	proposal = ir.Proposal{ID: ir.ID{Client: head.Client, Seq: head.Seq}, Command: p.Command, Cells: cells[:]}
	return proposal, ok && cells == p.Cells && head == p.ProposalID
}

// settled reports whether a state has the result of a transaction, or will never have one.
func settled(state *participant.Reader, t participant.Transaction) bool {
	_, known := state.Known(t)
	return known || !state.Awaits(t)
}

// remind sends proposals to the leader that its log should have had by now. Their clients may have
// failed before the leader got them.
func (e *Engine) remind(t replica.Instant) {
	for _, p := range e.core.Overdue(t.Now) {
		if awaits(&e.decoder, &e.state.Reader, p.Command) {
			e.core.Forward(p)
		} else {
			e.core.Settle(p.ID)
		}
	}
}

// forwarded takes a proposal that a follower misses in its log. The follower may be behind. So the
// leader ignores what its state has settled, or it would log the same command again and again.
func (e *Engine) forwarded(t replica.Instant, command []byte) {
	if e.leader.Leads() && awaits(&e.decoder, &e.state.Reader, command) {
		e.leader.Propose(t.Now, wire.Addr{}, &wire.Proposal{Command: command})
	}
}

// awaits reports whether a state may still execute a command.
func awaits(d *participant.Decoder, state *participant.Reader, command []byte) bool {
	c, _ := d.Decode(command)
	if c != nil {
		defer d.Release(c)
	}
	t, ok := c.(participant.Transaction)
	return ok && !settled(state, t)
}

// reportLogged tells the leader which of its commands are in the log, and what early replies name.
func (e *Engine) reportLogged() {
	total := e.core.Logged()
	if total < e.logged {
		e.logged = 0 // another term
	}
	var terms leader.Terms
	if view, incarnations, ok := e.core.EarlyTerms(); ok {
		terms = leader.Terms{View: view, Incarnations: incarnations}
	}
	e.leader.Logged(total-e.logged, terms)
	e.logged = total
}
