package participant

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/move"
)

// moveStep is one step of a move, see [move.Action]. A step whose conditions do not hold has no
// effect, and its leader sees that in the state.
type moveStep struct {
	aboutSlots
	message move.Step
}

func (c *moveStep) check(*Decoder) *txn.Refusal { return checkSlots(c.message.Slots) }

func (c *moveStep) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	m, o := &c.message, s.own.change()
	switch {
	case m.Action == move.Drop && m.Attempt == o.In.Attempt:
		o.In = move.Incoming{}
	case m.Attempt != o.Out.Attempt:
	case m.Action == move.Offer:
		s.offer(m, at.Op)
	case m.Action == move.Retire:
		s.retire(at.Op)
	case o.Out.Number == 0:
	case o.Out.Released != 0:
		s.endReleased(m, at.Op)
	case m.Action == move.Release:
		s.release(m, at.Op)
	case m.Action == move.Cancel:
		o.Out = move.Outgoing{}
	}
	return Result{Status: txn.StatusNone}
}

func (s *State) offer(m *move.Step, op wire.Op) {
	switch o := &s.own; {
	case o.Out.Number != 0:
		o.Out.Attempt, o.Out.Batches = op, 0
	case m.Target != s.shard && len(m.Slots) > 0 && len(m.Slots.Minus(o.Slots)) == 0:
		o.Out = move.Outgoing{Number: op, Attempt: op, Target: m.Target, Slots: m.Slots}
		o.Remember(move.Peer{Shard: m.Target})
	}
}

// release lets the slots go if the target has everything, and nothing can still commit in them.
func (s *State) release(m *move.Step, op wire.Op) {
	out := &s.own.Out
	if out.Written > m.Op || m.Users != s.users.Digest() || len(s.PreparedIn(out.Slots)) > 0 {
		return
	}
	out.Released, out.Time, out.Batches = op, s.clock, m.Batches
	s.own.Lose(out.Slots, op, s.clock)
	s.slotsChanged()
}

func (s *State) endReleased(m *move.Step, op wire.Op) {
	switch o := &s.own; {
	case m.Action == move.Finish && m.Op > o.Peer(o.Out.Target).Fence:
		// A restore finds the keys here up to a time at which the target has them.
		o.Out, s.clock = move.Outgoing{}, max(s.clock, m.Time+1)
	case m.Action == move.TakeBack:
		o.Gain(o.Out.Slots, op, o.Out.Time)
		o.Out = move.Outgoing{}
		s.slotsChanged()
	}
}

// retire removes an empty shard. Other shards then take "none" for its answer to any inquiry. That
// is right once it has no record: a closed session keeps those that anybody may ask for.
func (s *State) retire(op wire.Op) {
	o := &s.own
	if s.shard == 0 || o.Removed || len(o.Slots)+len(o.Foreign) > 0 {
		return
	}
	for client, of := range s.sessions {
		if of.open() {
			s.copyOnWrite(client)
			s.close(s.sessions[client])
		}
	}
	if s.records == 0 {
		o.Version, o.Removed, o.Changes, o.Forgotten = op, true, nil, o.Changed
		s.slotsChanged()
	}
}
