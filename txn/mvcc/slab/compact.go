package slab

// Random deletes hardly ever empty a slab, and its gaps are of no use to values of another size.
// To compact a heap, its owner closes the emptiest slabs, moves the values that are leaving, and
// reopens the slabs that it could not empty.

// Close closes up to n slabs whose values fit into the others. It reports whether there are more.
func (h *Heap) Close(n int) (more bool) {
	for _, c := range &h.classes {
		if c == nil {
			continue
		}
		for s := h.nextToClose(c); s != nil; s = h.nextToClose(c) {
			if n == 0 {
				return true
			}
			h.close(s)
			n--
		}
	}
	return false
}

// nextToClose returns a slab that the class can do without, or that Copy would close anyway.
func (h *Heap) nextToClose(c *class) *slab {
	if s := c.fullest(); c.closedSlots > 0 && h.hasFreshGaps(s) {
		return s
	}
	return c.dispensable()
}

// hasFreshGaps reports whether somebody may still read a free slot of a slab, which can be nil.
func (h *Heap) hasFreshGaps(s *slab) bool { return s != nil && s.freedIn == h.round }

func (h *Heap) close(s *slab) {
	s.closed = true
	s.class.closedSlots += s.slots
	s.class.update(s)
	h.closed = append(h.closed, s)
}

// Compacting reports whether slabs were closed, and [Heap.Reopen] has not looked at them yet.
func (h *Heap) Compacting() bool { return len(h.closed) > 0 }

// Leaving reports whether a value is in a closed slab.
func (h *Heap) Leaving(r Ref) bool { return h.Table[r.slab()].closed }

// Copy copies a value that is leaving into a free slot, which then has one user.
//
// Unlike [Heap.Add], it overwrites no value that was freed since the last [Heap.Recycle]. It closes
// the slabs that have one, and takes nothing from the pool.
func (h *Heap) Copy(r Ref) Ref {
	c := h.Table[r.slab()].class
	s := c.fullest()
	for h.hasFreshGaps(s) {
		h.close(s)
		s = c.fullest()
	}
	if s == nil {
		s = h.grow(c, nil)
	}
	return h.fill(s, h.Value(r))
}

// Reopen opens up to n closed slabs. It reports whether there are more.
func (h *Heap) Reopen(n int) (more bool) {
	left := max(len(h.closed)-n, 0)
	for _, s := range h.closed[left:] {
		if s.closed {
			s.open()
		}
	}
	h.closed = h.closed[:left]
	return left > 0
}

func (s *slab) open() {
	s.closed = false
	s.class.closedSlots -= s.slots
	s.class.update(s)
}
