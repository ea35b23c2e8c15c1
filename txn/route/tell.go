package route

import (
	"github.com/anodekv/anode/internal/wire"
)

// Tell sends a message once, to the replica that has received the last copy of a request.
func (s *Sender) Tell(r *Request, kind wire.Kind, body []byte) {
	*s.cfg.Out = append(*s.cfg.Out, Outgoing{To: Target{r.Shard.ID, r.sentTo}, Kind: kind, Proof: s.proofFor(r.Shard, r.sentTo), Body: body, View: r.Shard.complaint()})
}

// Copy sends a further copy of a request to the leader, also while retransmissions try the other
// replicas. The time of the next retransmission stays.
func (s *Sender) Copy(r *Request) {
	r.outstanding++
	s.TellLeader(r.Shard, r.Kind, r.nextBody())
}

// TellLeader sends a message once, to the leader of a shard. One that is suspected gets it, too,
// because it may only be slow.
func (s *Sender) TellLeader(g *Shard, kind wire.Kind, body []byte) {
	to := g.leader
	if g.suspect {
		to = g.leaderOf(g.view)
	}
	*s.cfg.Out = append(*s.cfg.Out, Outgoing{To: Target{g.ID, to}, Kind: kind, Proof: s.proofFor(g, to), Body: body, View: g.complaint()})
}

// TellAll sends a message once, to all replicas of a shard.
func (s *Sender) TellAll(g *Shard, kind wire.Kind, body []byte) {
	for to := range wire.ReplicaID(g.replicas) {
		*s.cfg.Out = append(*s.cfg.Out, Outgoing{To: Target{g.ID, to}, Kind: kind, Proof: s.proofFor(g, to), Body: body, View: g.complaint()})
	}
}

// TellSome sends a message once, to each of some replicas whose address is known.
func (s *Sender) TellSome(g *Shard, some []wire.ReplicaID, kind wire.Kind, body []byte) {
	for _, to := range some {
		if g.has(to) {
			*s.cfg.Out = append(*s.cfg.Out, Outgoing{To: Target{g.ID, to}, Kind: kind, Proof: s.proofFor(g, to), Body: body, View: g.complaint()})
		}
	}
}
