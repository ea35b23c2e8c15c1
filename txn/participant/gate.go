package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/gate"
)

// setGate closes the shard for a restore, or opens it.
type setGate struct {
	logOnly
	message gate.Set
}

func (c *setGate) ID() txn.ID { return txn.ID{Seq: c.message.Nonce} }

func (c *setGate) check(*Decoder) *txn.Refusal { return nil }

func (c *setGate) denial(r *Reader) string {
	if user := r.users.Get(c.message.Credential); !user.MayWrite(nil) {
		return user.Denial("restore all keys")
	}
	return ""
}

func (c *setGate) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	if why := c.denial(&s.Reader); why != "" {
		return Result{Denial: why}
	}
	s.mergeGate(c.message.Gate)
	return Result{Status: txn.StatusCommitted}
}

// mergeGate takes a gate if it supersedes the shard's. When the shard opens it gives up its past,
// because a snapshot read at a time during the restore would find only a part of the keys.
func (s *State) mergeGate(g gate.Gate) {
	if meaning(s.level).lacksGates() || !g.Supersedes(s.gate) {
		return
	}
	if s.gate.Closed() && !g.Closed() {
		s.raiseHorizon(s.clock)
	}
	s.gate = g
}

// GateOf returns the gate of a shard.
func GateOf(r *Reader) gate.Gate { return r.gate }

// ClosedTo reports whether a restore keeps a transaction out. It is then voted down. An empty
// transaction passes: with one, a client asks for the time, the feature level or the slots.
func ClosedTo(r *Reader, t Transaction) bool {
	return r.gate.Closed() && t.ID().Client != r.gate.Client && !t.Work().Empty()
}
