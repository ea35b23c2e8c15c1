package model

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Wake selects the acknowledgements that are passed up.
type Wake uint64

const (
	// WakeOnChosen passes those up that raise the chosen op.
	WakeOnChosen Wake = iota
	// WakeNever passes none up.
	WakeNever
	// WakeAlways passes all up.
	WakeAlways
)

// led counts an acknowledgement as a leader, and wakes user space only if it raises the chosen op.
func (s *Slot) led(d *datagram) Reason {
	w := s.LeadState
	c := &s.lead[w.Generation()&1]
	if !w.armed() {
		return ReasonFenced
	}
	if reason := c.identity(d, s.key); reason != ReasonNone {
		return reason
	}
	switch {
	case d.length != 0:
		return ReasonLength
	case !verify(c.Key, d):
		return ReasonWrongMAC
	}
	op := c.offset(d.Op)
	if reason := s.checkAbove(op, w.Generation()); reason != ReasonNone {
		return reason
	}
	s.machine.between()
	return s.wake(s.enter(c, w.Generation(), d.Sender, op))
}

func (s *Slot) checkAbove(op Offset, generation uint64) Reason {
	switch {
	case op == 0 || op > s.machine.OpMax:
		return ReasonOpRange
	case s.LeadLast.Generation() != generation || op > s.LeadLast.Op():
		return ReasonAboveLast
	}
	return ReasonNone
}

// enter records an acknowledgement, and returns whether it raised the chosen op.
func (s *Slot) enter(c *Config, generation uint64, sender wire.ReplicaID, op Offset) Reason {
	if reason := s.Cell[sender].raise(generation, op); reason != ReasonNone {
		return reason
	}
	chosen := s.quorumOp(c, generation)
	if chosen == 0 {
		return ReasonCounted
	}
	switch reason := s.ChosenMark.raise(generation, chosen); reason {
	case ReasonNone:
		return ReasonChosen
	case ReasonRepeated:
		return ReasonCounted
	default:
		return reason
	}
}

// raise raises a cell of the given generation to an op.
func (w *StateWord) raise(generation uint64, op Offset) Reason {
	switch {
	case w.Fenced() || w.Generation() != generation:
		return ReasonOldCell
	case w.Op() >= op:
		return ReasonRepeated
	}
	*w = Pack(generation, op)
	return ReasonNone
}

// quorumOp returns the highest op that f other members have acknowledged.
func (s *Slot) quorumOp(c *Config, generation uint64) Offset {
	var acked []Offset
	for i := range c.Members {
		op := s.Cell[i].Op()
		if s.Cell[i].Fenced() || s.Cell[i].Generation() != generation {
			op = 0
		}
		if i != int(c.Self) {
			acked = append(acked, op)
		}
	}
	slices.Sort(acked)
	return acked[len(acked)-c.quorum()]
}

func (s *Slot) wake(reason Reason) Reason {
	switch {
	case s.Wake == WakeNever && reason == ReasonChosen:
		return ReasonQuiet
	case s.Wake == WakeAlways && (reason == ReasonCounted || reason == ReasonRepeated):
		return ReasonAlways
	}
	return reason
}
