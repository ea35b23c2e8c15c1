package occ

import (
	"bytes"
	"sort"

	"github.com/anodekv/anode/txn"
)

// Blocker returns a key for which work, of transaction id, conflicts with the locks of another
// prepared transaction: it reads what the other writes, or writes what the other reads or writes.
// The locks of id itself do not count.
func (s *Set) Blocker(id txn.ID, work *txn.Work) (key []byte, blocked bool) {
	if len(s.held) == 0 {
		return nil, false
	}
	own := s.held[id]
	for i := range work.Reads {
		if k := work.Reads[i].Key; s.written(k, own) {
			return k, true
		}
	}
	for i := range work.Ranges {
		if k, ok := s.writtenIn(&work.Ranges[i], own); ok {
			return k, true
		}
	}
	for i := range work.Writes {
		if k := work.Writes[i].Key; s.written(k, own) || s.read(k, own) || s.ranged(k, id) {
			return k, true
		}
	}
	return nil, false
}

// Locked reports whether a prepared transaction has read or scanned key, or writes it.
func (s *Set) Locked(key []byte) bool { return s.keys.get(key) != nil || s.ranged(key, txn.ID{}) }

// Writing reports whether a prepared transaction writes key. A read of the key must then wait for
// the outcome.
func (s *Set) Writing(key []byte) bool { return s.written(key, nil) }

// WritingIn returns the first key in start <= key < end that a prepared transaction writes. A scan
// of the range must then wait for the outcome. An empty end means no upper bound.
func (s *Set) WritingIn(start, end []byte) (key []byte, ok bool) {
	return s.writtenIn(&txn.Range{Start: start, End: end}, nil)
}

// written reports whether another transaction than the one with the work own writes key.
func (s *Set) written(key []byte, own *txn.Work) bool {
	l := s.keys.get(key)
	return l != nil && int(l.writes) > ownWrites(own, key)
}

func (s *Set) writtenIn(r *txn.Range, own *txn.Work) (key []byte, ok bool) {
	for key := range s.Writes(r.Start, r.End, false) {
		if s.written(key, own) {
			return key, true
		}
	}
	return nil, false
}

// read reports whether another transaction than the one with the work own has read key.
func (s *Set) read(key []byte, own *txn.Work) bool {
	l := s.keys.get(key)
	if l == nil {
		return false
	}
	n := l.reads
	if own != nil {
		for i := range own.Reads {
			if bytes.Equal(own.Reads[i].Key, key) {
				n--
			}
		}
	}
	return n > 0
}

// ranged reports whether another transaction than id has scanned a range that contains key.
func (s *Set) ranged(key []byte, id txn.ID) bool {
	for i := range s.scans {
		if sc := &s.scans[i]; sc.id != id && sc.covers(key) {
			return true
		}
	}
	return false
}

func (sc *scan) covers(key []byte) bool {
	behind := sort.Search(len(sc.ranges), func(i int) bool { return bytes.Compare(sc.ranges[i].Start, key) > 0 })
	return behind > 0 && sc.ranges[behind-1].Covers(key)
}

func ownWrites(own *txn.Work, key []byte) (n int) {
	if own == nil {
		return 0
	}
	for i := range own.Writes {
		if bytes.Equal(own.Writes[i].Key, key) {
			n++
		}
	}
	return n
}
