//go:build linux

package bpf

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
)

// stateWord is a 64-bit word that user space and the programs change concurrently: fenced,
// generation and op, see src/state.h.
type stateWord uint64

const (
	opBits     = kernelLimitLIMIT_OP_BITS
	opMax      = offset(1)<<opBits - 1
	genMax     = armGeneration(1)<<kernelLimitLIMIT_GENERATION_BITS - 1
	fencedFlag = stateWord(1) << 63

	// opMargin is the distance to the largest op below which a slot must not be armed: an hour at a
	// million ops a second. After that the programs pass everything up.
	opMargin = 1 << 32
)

// armGeneration counts the calls of Arm, or of Lead, on a slot.
type armGeneration uint64

// offset is an op relative to the base of its epoch, as in state words.
type offset uint64

func pack(g armGeneration, op offset) stateWord { return stateWord(g)<<opBits | stateWord(op) }

func (w stateWord) fenced() bool              { return w&fencedFlag != 0 }
func (w stateWord) generation() armGeneration { return armGeneration(w&^fencedFlag) >> opBits }
func (w stateWord) op() offset                { return offset(w) & opMax }

// epochBase is the op to which the state words of a generation are relative.
type epochBase wire.Op

func baseOf(v wire.View) epochBase { return epochBase(v.Epoch().Base()) }

// offset returns the op relative to the base, and 0 for an op before the epoch or for none.
func (b epochBase) offset(op wire.Op) offset { return offset(max(op, wire.Op(b)) - wire.Op(b)) }

// end returns the offset of the last op of a log.
func (b epochBase) end(last wire.Op) offset {
	if last < wire.Op(b) {
		panic(fmt.Sprintf("bpf: the log ends at op %d, before the epoch, which begins after op %d", last, b))
	}
	return b.offset(last)
}

// op returns the op at an offset.
func (b epochBase) op(o offset) wire.Op { return wire.Op(b) + wire.Op(o) }

// acked is like op, but returns 0, "none", for offset 0.
func (b epochBase) acked(o offset) wire.Op {
	if o == 0 {
		return 0
	}
	return b.op(o)
}
