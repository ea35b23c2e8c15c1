package occ

import (
	"iter"

	"github.com/anodekv/anode/txn"
	"github.com/tidwall/btree"
)

// Writer returns the prepared transaction that writes key. A shard never prepares two that write
// the same key. If the set contains such, Writer returns the last one.
func (s *Set) Writer(key []byte) (id txn.ID, ok bool) {
	if l := s.keys.get(key); l != nil && l.writes > 0 {
		return l.writer, true
	}
	return id, false
}

// Writes iterates over the keys in start <= key < end that prepared transactions write, with the
// transactions, in descending order if reverse is set. An empty end means no upper bound. The set
// must not change during the iteration.
func (s *Set) Writes(start, end []byte, reverse bool) iter.Seq2[[]byte, txn.ID] {
	return func(yield func([]byte, txn.ID) bool) {
		if len(s.held) == 0 {
			return
		}
		r := txn.Range{Start: start, End: end}
		visit := func(key string, l *lock) bool {
			if reverse && len(end) > 0 && key == string(end) {
				return true // end is exclusive
			}
			return r.Covers([]byte(key)) && yield([]byte(key), l.writer)
		}
		switch writes := s.orderedWrites(); {
		case !reverse:
			writes.Ascend(string(start), visit)
		case len(end) == 0:
			writes.Reverse(visit)
		default:
			writes.Descend(string(end), visit)
		}
	}
}

// orderedWrites returns Set.ordered, and builds it if it is nil.
func (s *Set) orderedWrites() *btree.Map[string, *lock] {
	if s.ordered == nil {
		s.ordered = new(btree.Map[string, *lock])
		for l := range s.keys.all() {
			if l.writes > 0 {
				s.ordered.Set(string(l.key), l)
			}
		}
	}
	return s.ordered
}
