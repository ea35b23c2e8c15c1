package participant

import (
	"math"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/mvcc"
)

// load stores a batch of a move at its target. The keys are hidden until the last batch makes the
// shard their owner. Each has one version, with the time of its commit at the source.
type load struct {
	aboutSlots
	message move.Load
}

func decodeLoad(_ *Decoder, body []byte, _ commandHash) (Command, error) {
	c := new(load)
	return c, move.LoadBody.DecodeShared(body, &c.message)
}

func (c *load) check(d *Decoder) *txn.Refusal {
	if err := c.message.Check(d.shard); err != nil {
		return Malformed("%v", err)
	}
	return nil
}

func (c *load) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	m, o := &c.message, s.own.change()
	if o.Judge(m) != move.Next {
		return Result{Status: txn.StatusNone}
	}
	if m.Number == 0 {
		o.In, o.Foreign = move.Incoming{Source: m.Source, Attempt: m.Attempt, Slots: m.Slots}, o.Foreign.Union(m.Slots)
		o.Remember(move.Peer{Shard: m.Source})
		s.slotsChanged()
	}
	o.In.Batches++
	s.clock = max(s.clock, m.Time+1)
	if m.Watched {
		s.history.SetWatched()
	}
	for i := range m.Keys {
		s.loadKey(&m.Keys[i], at)
	}
	if m.Last {
		o.Remember(move.Peer{Shard: m.Source, Taken: m.Released})
		o.Gain(o.In.Slots, at.Op, m.Time)
		o.In = move.Incoming{}
		s.mergeGate(m.Gate)
		s.slotsChanged()
	}
	return Result{Status: txn.StatusNone}
}

func (s *State) loadKey(k *move.Key, at txn.Position) {
	if s.store.Remove(k.Key); k.Deleted {
		return
	}
	v := mvcc.Version{At: at, Time: k.Time, Value: k.Value, Expires: k.Expires}
	if shift := s.steps.Shift; k.Steady && k.Expires <= math.MaxInt64+min(shift, 0) {
		v.Steady = max(k.Expires-shift, 1)
	}
	s.store.PutVersion(k.Key, &v)
}
