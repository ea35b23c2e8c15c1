package occ

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/txn"
)

// BlockerAfter is [Set.Blocker] after the end of some other transactions, each of which is named
// once. The transactions in the set must not conflict with each other.
func (s *Set) BlockerAfter(ending []txn.ID, id txn.ID, work *txn.Work) (key []byte, blocked bool) {
	if key, blocked = s.Blocker(id, work); !blocked || len(ending) == 0 {
		return key, blocked
	}
	gone := append(slices.Clip(ending), id)
	for i := range work.Reads {
		if writer, ok := s.Writer(work.Reads[i].Key); ok && !slices.Contains(gone, writer) {
			return work.Reads[i].Key, true
		}
	}
	for _, r := range work.Ranges {
		for key, writer := range s.Writes(r.Start, r.End, false) {
			if !slices.Contains(gone, writer) {
				return key, true
			}
		}
	}
	for i := range work.Writes {
		if key := work.Writes[i].Key; s.lockedWithout(gone, key) {
			return key, true
		}
	}
	return nil, false
}

// lockedWithout is [Set.Locked] without some transactions.
func (s *Set) lockedWithout(gone []txn.ID, key []byte) bool {
	if writer, ok := s.Writer(key); ok {
		return !slices.Contains(gone, writer)
	}
	if l := s.keys.get(key); l != nil {
		left := l.reads
		for _, id := range gone {
			if w := s.held[id]; w != nil && slices.ContainsFunc(w.Reads, func(r txn.Read) bool { return bytes.Equal(r.Key, key) }) {
				left--
			}
		}
		if left > 0 {
			return true
		}
	}
	return slices.ContainsFunc(s.scans, func(sc scan) bool { return sc.covers(key) && !slices.Contains(gone, sc.id) })
}
