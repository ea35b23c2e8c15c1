package engine

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
)

// Reads for which the client asks the followers, see package fastpath.

// confirmations is the memory of a follower's answers until the next Ready.
type confirmations []byte

// answer appends a reply that tells a client which view the replica follows, if it follows one.
func (c *confirmations) answer(to []replica.Reply, core *paxos.Core, from wire.Caller, body []byte) []replica.Reply {
	a, ok := wire.ParseConfirmation(body)
	if !ok || !core.Confirms() {
		return to
	}
	a.View, a.Incarnation = core.Standing()
	if len(to) == 0 {
		*c = (*c)[:0]
	}
	start := len(*c)
	*c = a.Append(*c)
	return append(to, replica.Reply{To: from.Addr, Kind: wire.KindConfirmed, Body: (*c)[start:], Ticket: from.Ticket})
}

// SetReadCache lets the leader prepare answers for its kernel. The replica calls it before the
// first step.
func (e *Engine) SetReadCache(c *readcache.Cache) { e.leader.Cache.Use(c) }

// followed returns the arguments of [leader.Leader.Followed].
func followed(core *paxos.Core, lease wire.Time) (leader.Terms, wire.Time) {
	view, incarnations, at := core.Followed()
	return leader.Terms{View: view, Incarnations: incarnations, Lease: lease}, at
}
