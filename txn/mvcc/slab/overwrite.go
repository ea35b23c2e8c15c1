package slab

import (
	"bytes"
	"sync/atomic"
)

// freedByte is what a freed slot is overwritten with.
const freedByte = 0xdb

var overwriting atomic.Bool

// OverwriteFreed makes all heaps of the process overwrite each freed slot as soon as they may use
// it again. Tests and the simulator call it. Otherwise a value that is freed too early would mostly
// still look right.
func OverwriteFreed() { overwriting.Store(true) }

// freedSlots are the slots to overwrite. There are none without [OverwriteFreed].
type freedSlots [][]byte

func (f *freedSlots) add(s *slab, slot int) {
	if overwriting.Load() && s.size > 0 {
		*f = append(*f, s.slot(slot))
	}
}

// protect returns a value in memory that is not about to be overwritten.
func (f *freedSlots) protect(value []byte) []byte {
	if len(*f) == 0 {
		return value
	}
	return bytes.Clone(value)
}

func (f *freedSlots) overwrite() {
	if len(*f) == 0 {
		return
	}
	for _, slot := range *f {
		slot[0] = freedByte
		for n := 1; n < len(slot); n *= 2 {
			copy(slot[n:], slot[:n])
		}
	}
	*f = nil
}
