package model

import (
	"github.com/anodekv/anode/paxos/wire"
)

// Word is an earlier name.
//
// Deprecated: Use [StateWord].
type Word = StateWord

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
func (s *Slot) Worn(margin Offset) bool { return s.Exhausted(margin) }
