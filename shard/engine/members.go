package engine

import (
	"bytes"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/tapir"
)

// SetMetadata passes on what the node knows about the shard, see [paxos.Core.SetMetadata].
func (e *Engine) SetMetadata(p paxos.Past, d paxos.Metadata) { e.core.SetMetadata(p, d) }

// Membership returns the configuration to which the replica belongs.
func (e *Engine) Membership() paxos.Membership { return e.core.Membership() }

// Change returns what a change of members waits for.
func (e *Engine) Change() paxos.Change { return e.core.Change() }

// PublishMembers is an operator's decision, see [paxos.Core.PublishMembers].
func (e *Engine) PublishMembers() bool { return e.core.PublishMembers() }

// nodeOf returns the name of a member's node. fixed has the names if the members cannot change.
func nodeOf(core *paxos.Core, fixed []string, r wire.ReplicaID) string {
	names := core.Membership().Names
	if names == nil {
		names = fixed
	}
	if int(r) >= len(names) {
		return ""
	}
	return names[r]
}

// maxHeldBytes bounds the requests that wait for the end of a pause. Further ones are handled at
// once, as in an election.
const maxHeldBytes = 16 << 20

// heldRequests are the requests of clients that wait while a term ends, see [paxos.Role.Pausing].
type heldRequests struct {
	pausing bool
	list    []heldRequest
	bytes   int
}

type heldRequest struct {
	from  wire.Addr
	frame wire.Frame
}

// add reports whether a frame has to wait, and then keeps a copy.
func (h *heldRequests) add(from wire.Addr, f *wire.Frame) bool {
	if !h.pausing || !f.Kind.FromClient() || h.bytes+f.Size() > maxHeldBytes {
		return false
	}
	h.list = append(h.list, heldRequest{from, wire.Frame{Header: f.Header, Body: bytes.Clone(f.Body), Ticket: f.Ticket}})
	h.bytes += f.Size()
	return true
}

// resume handles the requests that have waited, once the pause has ended. Proposals were meant for
// the leader. A follower would record them and keep their clients waiting, so they are refused.
func (e *Engine) resume(t replica.Instant) {
	if e.held.pausing || e.held.list == nil {
		return
	}
	list := e.held.list
	e.held = heldRequests{}
	for _, r := range list {
		if r.frame.Kind != wire.KindPropose {
			e.Step(t, r.from, "", r.frame)
		} else if p, ok := wire.ParseProposal(r.frame.Body); ok {
			e.leader.ProposeFrom(t.Now, wire.Caller{Addr: r.from, Ticket: r.frame.Ticket}, &p, tapir.KeysOf(e.secrets, r.frame.Ticket))
		}
	}
}
