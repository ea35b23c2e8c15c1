package mover

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/slots"
)

// holdBack keeps transactions in the slots of a move out of the log: at its end, and while they
// write faster than the copy. It only helps the move to end. The Release checks its own conditions.
type holdBack struct {
	slots slots.Set // nil while nothing is held back
	// until is when the present hold ends, and next when another one may begin.
	until, next wire.Time
	length      wire.Duration
	// proposed counts the commands of this term before the hold.
	proposed uint64
	// final: the hold is to end with the Release. answered: the target has answered since it began.
	final, answered bool
}

func (h *holdBack) active() bool { return h.slots != nil }

// Ending reports whether a Release is near, which any write in the slots would delay.
func (m *Mover) Ending() bool { return m.source.hold.active() && m.source.hold.final }

// begin begins a hold unless there is one, or the last one has just failed.
func (h *holdBack) begin(t *term, set slots.Set) {
	if !h.active() && t.at.Now >= h.next {
		h.length = max(h.length, times.FirstHold)
		h.slots, h.until, h.proposed, h.answered = set, t.at.Now.Add(h.length), t.at.Proposed, false
	}
}

// Holds reports whether a transaction has to wait for [duty.Resume]. work may be nil.
func (m *Mover) Holds(work *txn.Work) bool {
	h := &m.source.hold
	return h.active() && work != nil && move.Touches(work, h.slots)
}

// drained reports whether nothing can write in the slots any more.
func (h *holdBack) drained(t *term) bool {
	t.duties.Add(duty.Duty{Action: duty.Hurry}) // a Commit waits for the votes to be on disk
	return t.at.Applied >= min(h.proposed, t.at.Proposed) && len(t.State.PreparedIn(h.slots)) == 0
}

// EndHold ends a hold whose time is over. It comes before Tick, which may begin the next one. The
// pause is random, because two sources can each hold back a transaction for which the other one
// waits.
func (m *Mover) EndHold(now wire.Time) duty.List {
	h := &m.source.hold
	if !h.active() || now < h.until {
		return nil
	}
	if h.final {
		h.next = now.Add(2*h.length + wire.Duration(m.cfg.Rand.Int64N(int64(2*h.length))))
	}
	h.length = min(2*h.length, times.LongestHold)
	h.end(m.term)
	return m.duties.Take()
}

// end lets the transactions go on.
func (h *holdBack) end(t *term) {
	h.slots, h.until = nil, 0
	t.duties.Add(duty.Duty{Action: duty.Resume})
}
