package bpf

import (
	"github.com/anodekv/anode/paxos/wire"
)

// ReasonSigned is an earlier name.
//
// Deprecated: Use [ReasonReadIndex].
const ReasonSigned = ReasonReadIndex

// Cells is an earlier name.
//
// Deprecated: Use [Slot.Acks].
func (s *Slot) Cells(to []wire.Op) []wire.Op { return s.Acks(to) }

// Worn is an earlier name.
//
// Deprecated: Use [Slot.Exhausted].
func (s *Slot) Worn() bool { return s.Exhausted() }
