package model

import (
	"github.com/anodekv/anode/internal/wire"
)

// StateWord is a word that user space and the programs change concurrently: fenced, generation, op.
type StateWord uint64

// Offset is an op relative to the base of its epoch, as in state words.
type Offset uint64

const (
	opBits         = 44
	generationBits = 19
	// OpMax is the largest op of a state word.
	OpMax = Offset(1)<<opBits - 1
	// GenerationMax is the largest generation of a state word.
	GenerationMax = uint64(1)<<generationBits - 1
	// Fenced is the flag that stops the programs.
	Fenced = StateWord(1) << 63
)

// Pack returns a state word that is not fenced.
func Pack(generation uint64, op Offset) StateWord {
	return StateWord(generation)<<opBits | StateWord(op)
}

// Op is the last op.
func (w StateWord) Op() Offset { return Offset(w) & OpMax }

// Generation is the arm generation.
func (w StateWord) Generation() uint64 { return uint64(w) >> opBits & GenerationMax }

// Fenced reports whether the slot is fenced.
func (w StateWord) Fenced() bool { return w&Fenced != 0 }

// armed reports whether the slot is armed. Generation 0 means that it never was.
func (w StateWord) armed() bool { return !w.Fenced() && w.Generation() != 0 }

// base returns the op to which the state words of a generation are relative.
func (c *Config) base() wire.Op { return c.View.Epoch().Base() }

// offset returns a frame's op relative to the base. An op before the epoch becomes larger than
// OpMax.
func (c *Config) offset(op wire.Op) Offset {
	return Offset(op - c.base())
}

// known is like offset for ops of user space, and returns 0 for ops before the epoch or for none.
func (c *Config) known(op wire.Op) Offset { return Offset(max(op, c.base()) - c.base()) }

// op returns the op at an offset.
func (c *Config) op(o Offset) wire.Op { return c.base() + wire.Op(o) }

// acked is like op, but returns 0, "none", for offset 0.
func (c *Config) acked(o Offset) wire.Op {
	if o == 0 {
		return 0
	}
	return c.op(o)
}
