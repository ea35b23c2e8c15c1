package mvcc

// tidyBytes is about how much one step of [Store.Tidy] copies. A look at a leaf counts as
// lookBytes.
const tidyBytes, lookBytes = 512 << 10, 256

// leafWalk is a walk around the leaves, by their numbers.
type leafWalk struct {
	at   int
	left int // leaves to visit
	// end is the number of leaves when it began. Later ones would make it miss others.
	end int
}

// begin makes the walk visit all leaves from where it is.
func (w *leafWalk) begin(leaves []*leaf) {
	w.end = len(leaves)
	w.left = w.end
}

// step visits the next leaves. visit returns how many bytes it has worked on.
func (w *leafWalk) step(leaves []*leaf, visit func(*leaf) int) {
	for work := 0; work < tidyBytes && w.left > 0; work += lookBytes {
		w.at = (w.at + 1) % w.end
		w.left--
		if l := leaves[w.at]; l != nil {
			work += visit(l)
		}
	}
}

// Tidy frees a little of what snapshots no longer need, or compacts a little. It changes no
// result, and reports whether there is more to do.
func (s *Store) Tidy() (more bool) {
	if len(s.values.returned) > 0 {
		s.values.freeReturned()
		return true
	}
	for i := range s.held {
		if h := &s.held[i]; h.passed != nil {
			s.pass(h)
			return true
		}
	}
	if s.hidden.reviewing {
		s.reviewOverdue()
		return true
	}
	if s.thawing.left > 0 {
		s.thawing.step(s.index.leaves, s.thaw)
		return true
	}
	return s.compactSome()
}
