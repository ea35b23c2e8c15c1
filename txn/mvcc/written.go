package mvcc

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// The validation of a range and a rollback look for recent versions among any number of keys. So
// each leaf, and each region of adjacent leaves, knows when it was last written, and such a search
// passes over those that are older. No result depends on these marks.

// regionLeaves bounds the leaves of a region.
const regionLeaves = 256

// written is at least the highest op and time of some versions.
type written struct {
	op   wire.Op
	time txn.Timestamp
	// visible is op without the keys that were hidden, which a move writes all over the store.
	visible wire.Op
}

func (w *written) add(other written) {
	w.op = max(w.op, other.op)
	w.time = max(w.time, other.time)
	w.visible = max(w.visible, other.visible)
}

// region is a row of leaves. Only its leaves refer to it, and no snapshot reads it.
type region struct {
	written written
	total   total
	leaves  int
	end     []byte // the bound of the next leaf, or nil
}

// noteWrite marks the leaf of a new version.
func (s *Store) noteWrite(l *leaf, key []byte, v *Version) {
	w := written{op: v.At.Op, time: v.Time, visible: v.At.Op}
	if s.hidden.has(key) {
		s.hidden.written = max(s.hidden.written, w.op)
		w.visible = 0
	}
	l.written.add(w)
	l.region.written.add(w)
}

// joinRegion counts a new leaf, and splits its region if that is full.
func (s *Store) joinRegion(l *leaf) {
	left := l.region
	left.leaves++
	if left.leaves <= regionLeaves {
		return
	}
	var all []*leaf
	collect := func(e entry) bool {
		if e.region == left {
			all = append(all, e.leaf)
		}
		return e.region == left
	}
	s.tree.Descend(entryAt(l.bound), collect)
	all = all[1:] // l comes again
	slices.Reverse(all)
	s.tree.Ascend(entryAt(l.bound), collect)

	moved := all[len(all)/2:]
	right := &region{written: left.written, leaves: len(moved), end: left.end}
	left.leaves -= len(moved)
	left.total = total{}
	left.end = moved[0].bound
	for _, l := range moved {
		l.region = right
	}
}

// mergeMarks follows the merge of a leaf into its left neighbor.
func (s *Store) mergeMarks(left, gone *leaf) {
	left.written.add(gone.written)
	left.region.written.add(gone.written)
	gone.region.leaves--
	gone.forgetTotals()
	if left.region == gone.region {
		return
	}
	left.region.end = nil
	s.tree.Ascend(entryAt(gone.bound), func(next entry) bool {
		left.region.end = next.bound
		return false
	})
}

// ascendRecent is ascend for the leaves whose marks are recent. r must be no snapshot.
func (r *Reader) ascendRecent(start, end []byte, recent func(written) bool, visit func(*leaf, int) bool) {
	beyond := func(key []byte) bool { return len(end) > 0 && bytes.Compare(key, end) >= 0 }
	for more := true; more; {
		more = false
		r.tree.Ascend(r.leafOf(start), func(e entry) bool {
			switch {
			case beyond(e.bound):
				return false
			case !recent(e.region.written):
				start = e.region.end
				more = start != nil
				return false
			case !recent(e.written):
				return true
			}
			for i := e.search(start); i < e.n; i++ {
				if beyond(e.record(i).key()) || !visit(e.leaf, i) {
					return false
				}
			}
			return true
		})
	}
}
