package multipaxos

import (
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/twopc/leader"
)

// Reads for which the client asks the followers, see package short.

// confirmLevel is the feature level from which on all members answer the questions of clients.
const confirmLevel wire.Level = 14

// confirm tells a client which view this replica follows. If it follows none, it stays silent.
func (e *Engine) confirm(from wire.Caller, body []byte) {
	a, ok := wire.ParseConfirmation(body)
	if !ok || !e.core.Confirms() {
		return
	}
	a.View, a.Incarnation = e.core.Standing()
	if len(e.noted) == 0 {
		e.confirmations = e.confirmations[:0]
	}
	start := len(e.confirmations)
	e.confirmations = a.Append(e.confirmations)
	e.noted = append(e.noted, replica.Reply{To: from.Addr, Kind: wire.KindConfirmed, Body: e.confirmations[start:], Ticket: from.Ticket})
}

// reportFollowed tells the leader what its answers to reads name. It is called in each Ready, so
// the leader has stopped answering before a vote of this replica leaves.
func (e *Engine) reportFollowed() {
	view, incarnations, at := e.core.Followed()
	if e.state.Level() < confirmLevel {
		incarnations = nil
	}
	e.leader.Followed(leader.Terms{View: view, Incarnations: incarnations}, at)
}
