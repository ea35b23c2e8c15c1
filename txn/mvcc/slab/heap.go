package slab

import (
	"bytes"
	"math"
	"slices"

	"github.com/anodekv/anode/txn/mvcc/prefetch"
)

// Heap hands out slots, and counts the users of each. The zero value is an empty heap.
//
// The bytes of a freed value stay as they are until the next [Heap.Add] or [Heap.Recycle].
type Heap struct {
	Table
	classes [sizes]*class
	unused  []*slab // without data
	closed  []*slab // see [Heap.Close]; some may have been emptied and used again
	pool    pool
	// round counts the calls of Recycle.
	round uint64
	// taken is the memory of all slabs, and gaps that of their free slots.
	taken int
	gaps  int
	freed freedSlots
}

// Used returns the memory of the slabs, without their free slots.
func (h *Heap) Used() int { return h.taken - h.gaps }

// Gaps returns the memory of the free slots.
func (h *Heap) Gaps() int { return h.gaps }

// Pooled returns the memory of the empty slabs that are kept for new ones.
func (h *Heap) Pooled() int { return h.pool.bytes }

// Recycle says that nobody reads a freed value any more.
func (h *Heap) Recycle() {
	h.round++
	h.freed.overwrite()
}

// Add copies a value into a free slot, which then has one user.
func (h *Heap) Add(value []byte) Ref {
	value = h.freed.protect(value)
	h.Recycle()
	if len(value) > MaxSlot || len(value) == 0 {
		return h.addWhole(value)
	}
	c := h.classFor(len(value))
	s := c.fullest()
	if s == nil {
		s = h.grow(c, h.pool.get(c.fits))
	}
	return h.fill(s, value)
}

func (h *Heap) classFor(length int) *class {
	number, size := sizeFor(length)
	if h.classes[number] == nil {
		h.classes[number] = &class{size: size}
	}
	return h.classes[number]
}

// addWhole makes a slab of one value. It wastes little of a former slab, or no more than the former
// value did. Otherwise overwrites could make a full shard grow.
func (h *Heap) addWhole(value []byte) Ref {
	n := len(value)
	memory := h.pool.get(func(b []byte) bool { return cap(b) >= n && (len(b) <= n || cap(b)-n <= n/16) })
	data := append(memory, value...)
	s := h.newSlab(data, cap(data), 1)
	h.occupy(s, 0)
	return newRef(s, 0, 0)
}

// grow adds a slab to a class, in some memory, or in new memory if that is nil.
func (h *Heap) grow(c *class, memory []byte) *slab {
	if memory == nil {
		memory = slices.Grow(memory, c.nextBytes())
	}
	slots := min(cap(memory)/c.size, maxSlots)
	s := h.newSlab(memory[:slots*c.size], c.size, slots)
	s.class = c
	c.slots += slots
	return s
}

func (h *Heap) newSlab(data []byte, size, slots int) *slab {
	if len(h.unused) == 0 {
		s := &slab{id: uint32(len(h.Table))}
		h.Table = append(h.Table, s)
		h.unused = append(h.unused, s)
	}
	s := h.unused[len(h.unused)-1]
	h.unused = h.unused[:len(h.unused)-1]
	*s = slab{id: s.id, data: data, size: size, slots: slots, rank: unlisted}
	h.taken += s.overhead() + slots*size
	h.gaps += slots * size
	return s
}

// fill copies a value into a slab that has a free slot.
func (h *Heap) fill(s *slab, value []byte) Ref {
	i := s.firstFree()
	h.occupy(s, i)
	s.class.used++
	s.class.update(s)
	if next := s.class.fullest(); next != nil {
		prefetch.Bytes(next.slot(next.firstFree()))
	}
	copy(s.slot(i), value)
	return newRef(s, i, len(value))
}

func (s *slab) firstFree() int { return bytes.IndexByte(s.users[:s.slots], 0) }

func (h *Heap) occupy(s *slab, slot int) {
	s.users[slot] = 1
	s.used++
	h.gaps -= s.size
}

// Share adds a user to a value. A value that reaches 255 users is never freed.
func (h *Heap) Share(r Ref) {
	users := &h.Table[r.slab()].users[r.slot()]
	if *users < math.MaxUint8 {
		*users++
	}
}

// Free removes a user from a value. If that was the last one, it returns the size of the slot, and
// otherwise 0.
func (h *Heap) Free(r Ref) (freed int) {
	s := h.Table[r.slab()]
	users := &s.users[r.slot()]
	if *users == 0 {
		panic("slab: a slot is freed twice")
	}
	if *users != math.MaxUint8 {
		*users--
	}
	if *users > 0 {
		return 0
	}
	h.freed.add(s, r.slot())
	s.used--
	s.freedIn = h.round
	h.gaps += s.size
	if s.class != nil {
		s.class.used--
		s.class.update(s)
	}
	if s.used == 0 {
		h.remove(s)
	}
	return s.size
}

// remove gives up an empty slab.
func (h *Heap) remove(s *slab) {
	h.taken -= s.overhead() + s.slots*s.size
	h.gaps -= s.slots * s.size
	if s.class != nil {
		s.class.slots -= s.slots
	}
	if s.closed { // the store is shrinking, so the pool would keep it for nothing
		s.open()
	} else {
		h.pool.put(s.data)
	}
	s.data = nil
	h.unused = append(h.unused, s)
}
