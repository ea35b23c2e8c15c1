package mvcc

import "bytes"

const (
	// tidyBytes is about how much one step of [Store.Tidy] copies. A look at a leaf counts as
	// lookBytes.
	tidyBytes, lookBytes = 512 << 10, 256
	// spanBytes is the size from which Go's allocator gives a value pages of its own.
	spanBytes = 32 << 10
)

// tidying is a walk around the leaves, by their numbers.
type tidying struct {
	at int
	// thaw and compact say for how many more leaves it does that.
	thaw, compact int
}

// Compact makes the next steps of [Store.Tidy] move all pages and long values to new memory. Go's
// allocator fills its gaps first, so that empties most sparse spans. Until then their gaps are of
// no use to values of another size.
func (s *Store) Compact() { s.tidying.compact = len(s.index.leaves) }

// Tidy frees a little of what snapshots no longer need, or compacts a little. It changes no
// result, and reports whether there is more to do.
func (s *Store) Tidy() (more bool) {
	for i := range s.held {
		if h := &s.held[i]; h.passed != nil {
			s.pass(h)
			return true
		}
	}
	t := &s.tidying
	for work := 0; work < tidyBytes && t.thaw+t.compact > 0; work += lookBytes {
		t.at = (t.at + 1) % len(s.index.leaves)
		switch l := s.index.leaves[t.at]; {
		case l == nil:
		case t.compact > 0 && !s.read(0, l.bound):
			work += s.compact(l)
		case s.thaw(l):
			work += int(l.used)
		}
		t.thaw, t.compact = max(t.thaw-1, 0), max(t.compact-1, 0)
	}
	return t.thaw+t.compact > 0
}

// compact moves the data of a leaf that no snapshot reads, and returns its size.
func (s *Store) compact(l *leaf) (moved int) {
	s.repack(l, 0)
	for i := range l.n {
		if long := l.longAt(i); long != nil && len(long) <= spanBytes && !l.record(i).deleted() {
			l.setLong(i, bytes.Clone(long))
			s.memory, moved = s.memory+cap(l.longAt(i))-cap(long), moved+len(long)
		}
	}
	return moved + int(l.used)
}
