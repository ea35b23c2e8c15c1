// Package slab keeps the long values of a store in a few large objects, so that the garbage
// collector has little to do. A slab is a []byte with slots of one size. A [Ref] names a slot, and
// is no pointer.
//
// The owner of a [Heap] frees each value itself. If it frees one too early, a reader gets the value
// of another key. [OverwriteFreed] makes such a mistake visible.
//
// The same calls always give the same slots, so the simulator can repeat a run.
package slab

import "slices"

const (
	// A slab has at most maxSlots slots and maxBytes bytes.
	maxSlots = 256
	maxBytes = 256 << 10
	// MaxSlot is the size of the largest slot. A longer value is a slab of its own.
	MaxSlot = 32 << 10
	// headerBytes is what a slab takes beside its data.
	headerBytes = 352
)

// Ref names a value: its slab, its slot, and its length, or 0 if it is the whole slab.
type Ref uint64

func newRef(s *slab, slot, length int) Ref { return Ref(s.id)<<32 | Ref(slot)<<16 | Ref(length) }

func (r Ref) slab() uint32 { return uint32(r >> 32) }
func (r Ref) slot() int    { return int(uint8(r >> 16)) }
func (r Ref) length() int  { return int(uint16(r)) }

// slab has values in slots of one size.
//
// Invariant: data and size change only while no slot has a user. Other goroutines read them.
type slab struct {
	data  []byte
	size  int
	class *class // nil if the slab is one value
	slots int
	used  int
	id    uint32
	// rank and place say where its class lists it, while it is open and has a free slot.
	rank  int
	place int
	// closed means that it takes no new values, because a compaction empties it.
	closed bool
	// freedIn is the round in which it has last freed a slot, see [Heap.Recycle].
	freedIn uint64
	users   [maxSlots]uint8
}

func (s *slab) slot(i int) []byte { return s.data[i*s.size : (i+1)*s.size] }

// overhead returns the memory that belongs to no slot.
func (s *slab) overhead() int { return headerBytes + cap(s.data) - s.slots*s.size }

// Table finds values. Any goroutine may use a copy of it, for the values that existed when the copy
// was made and that still have a user.
type Table []*slab

// Value returns a value, without room to append to it.
func (t Table) Value(r Ref) []byte {
	s := t[r.slab()]
	if r.length() == 0 {
		return slices.Clip(s.data)
	}
	begin := r.slot() * s.size
	end := begin + r.length()
	return s.data[begin:end:end]
}

// Len returns the length of a value.
func (t Table) Len(r Ref) int {
	if r.length() == 0 {
		return len(t[r.slab()].data)
	}
	return r.length()
}

// Size returns the size of a value's slot.
func (t Table) Size(r Ref) int { return t[r.slab()].size }
