package backup

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
)

// holding follows the slots of a shard through its log, without its keys. So it cannot tell whether
// a release has failed, and assumes that it has not. Then the slots need the target's log, too.
type holding struct {
	slots.Entry
	// Offered are the slots of the outgoing move, which has the number Move.
	Offered  slots.Set    `json:"Offered"`
	Move     wire.Op      `json:"Move"`
	Target   wire.ShardID `json:"Target"`
	Released bool         `json:"Released"`
	Unsure   bool         `json:"Unsure"`
}

func holdingOf(g wire.ShardID, head *participant.Staging) holding {
	o := head.Ownership()
	return holding{Entry: o.Entry(g), Offered: o.Out.Slots, Move: o.Out.Number, Target: o.Out.Target, Released: o.Out.Released != 0,
		Unsure: participant.SlotsInDoubt(o, head.Level(), head.Op().Generation())}
}

func (h *holding) claim() *claim {
	c := &claim{Entry: h.Entry, unsure: h.Unsure}
	if h.Released {
		c.released = release{slots: h.Offered, move: h.Move, target: h.Target}
	}
	return c
}

func (h *holding) step(op wire.Op, m *move.Step) {
	switch {
	case m.Action == move.Offer && m.Attempt == 0 && !h.Released:
		h.Offered, h.Move, h.Target = m.Slots, op, m.Target
	case m.Attempt < h.Move:
	case m.Action == move.Release:
		h.Slots, h.Released = h.Slots.Minus(h.Offered), true
	case m.Action == move.Finish:
		h.Slots, h.Offered, h.Released = h.Slots.Minus(h.Offered), nil, false
	case m.Action == move.Cancel, m.Action == move.TakeBack:
		h.Slots, h.Released = h.Slots.Union(h.Offered), false
	}
}

func (h *holding) load(m *move.Load) {
	if m.Last && !h.Took(m.Source, m.Move) {
		others := slices.DeleteFunc(slices.Clone(h.Sources), func(s slots.Source) bool { return s.Shard == m.Source })
		h.Slots, h.Sources = h.Slots.Union(m.Slots), append(others, slots.Source{Shard: m.Source, Version: m.Released})
	}
}

func (h *holding) own(m *move.Own) {
	h.Unsure = false
	if !m.Unchanged {
		h.Slots, h.Offered, h.Released = m.Slots, nil, false
	}
}
