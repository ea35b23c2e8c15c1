package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/move"
)

// survey fences a shard that has lost data. Afterwards this shard takes no slots that the other one
// has offered before, so its answer stays true.
type survey struct {
	aboutSlots
	message move.Survey
}

func (c *survey) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	if m, o := &c.message, s.own.change(); m.Fence > o.Peer(m.From).Fence {
		o.Remember(move.Peer{Shard: m.From, Fence: m.Fence})
		o.Surveys++ // an own that is under way has counted on what the other shard was before
	}
	return Result{Status: txn.StatusNone}
}

// own gives a shard its slots after a loss of data, and ends its moves. It keeps whatever keys it
// has of these slots, because no other shard has better ones.
type own struct {
	aboutSlots
	message move.Own
}

func (c *own) check(*Decoder) *txn.Refusal { return checkSlots(c.message.Slots) }

func (c *own) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	switch m, o := &c.message, s.own.change(); {
	case m.Version != o.Version || m.Surveys != o.Surveys:
	case m.Unchanged:
		o.Generation = s.generation
	case len(s.PreparedIn(o.Slots.Minus(m.Slots))) == 0:
		for _, p := range m.Peers {
			o.Remember(p)
		}
		s.clock = max(s.clock, m.Clock) + 2 // Changed is after all other times, and before the horizon
		o.Version, o.Generation = at.Op, s.generation
		o.Slots, o.Foreign = m.Slots, o.Foreign.Union(o.Slots).Minus(m.Slots)
		o.Changed, o.Forgotten, o.Changes = s.clock-1, s.clock-1, nil
		o.Out, o.In, o.Purging, o.PurgeFrom = move.Outgoing{}, move.Incoming{}, nil, nil
		s.history.Reset(s.clock)
		s.slotsChanged()
	}
	return Result{Status: txn.StatusNone}
}
