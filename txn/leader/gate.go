package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/participant"
)

// A restore closes a shard to all other clients, see package gate. The log votes their transactions
// down. The leader refuses them before that, and refuses their reads.

var (
	closedByRestore = txn.Refusal{Reason: txn.ReasonRestoring, Detail: "a restore has begun and not ended; see `anode status`"}
	restoreReplaced = txn.Refusal{Reason: txn.ReasonRestoring, Detail: "this restore was given up or taken over, or the shard has lost its data"}
)

// gatekeeper acts on the gate of the shard.
type gatekeeper struct {
	l    *Leader
	seen gate.Gate // at the last Ready
}

// check returns why a command without a record is not logged, or nil. If its session has ended,
// an earlier copy may have committed, and the log says so. A follower's proposal is logged, too, or
// it would stay recorded.
func (k *gatekeeper) check(from sender, command participant.Command) *txn.Refusal {
	state := k.l.state
	if t, ok := command.(participant.Transaction); ok && participant.ClosedTo(state, t) && from.isClient() && state.Awaits(t) {
		return &closedByRestore
	}
	return nil
}

// refuse refuses a read that the gate keeps out, and reports whether it did.
func (k *gatekeeper) refuse(r *read) bool {
	switch l := k.l; {
	case r.Restore == participant.GateOf(l.state).Pass() || !r.query.showsKeys(r):
		return false
	case r.Restore != 0:
		l.refuseRead(r, &restoreReplaced)
	default:
		l.refuseRead(r, &closedByRestore)
	}
	return true
}

// follow reports a change of the gate, by an entry or by a snapshot.
func (k *gatekeeper) follow() {
	l, before := k.l, k.seen
	if k.seen = participant.GateOf(l.state); k.seen != before && l.cfg.GateChanged != nil {
		l.cfg.GateChanged()
	}
}

// reply answers a [gate.Set]. No power loss may undo what the answer says.
func (k *gatekeeper) reply(to wire.Caller, nonce uint64) {
	l := k.l
	reply := gate.Reply{Nonce: nonce, Gate: participant.GateOf(l.state)}
	l.replyFromDisk(to, wire.KindGateReply, func(b []byte) []byte { return gate.ReplyBody.Append(b, &reply) })
	l.held.hurry(l.state.Applied())
}
