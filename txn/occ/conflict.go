package occ

import (
	"bytes"

	"github.com/anodekv/anode/txn"
)

// Conflict reports whether the order of two transactions matters: one writes what the other reads
// or writes.
func Conflict(a, b *txn.Work) bool {
	const few, fewPairs = 8, 1 << 16 // up to either, comparing all pairs of entries is cheap
	if entries(a) > entries(b) {
		a, b = b, a
	}
	if entries(a) <= few || entries(a) <= fewPairs/entries(b) {
		return overwrites(a, b, true) || overwrites(b, a, false)
	}
	locks := NewSet()
	locks.Lock(txn.ID{Seq: 1}, a)
	_, blocked := locks.Blocker(txn.ID{Seq: 2}, b)
	return blocked
}

func entries(w *txn.Work) int { return len(w.Reads) + len(w.Ranges) + len(w.Writes) }

// overwrites reports whether a writes what b has read or, if writes is set, what b writes.
func overwrites(a, b *txn.Work, writes bool) bool {
	for i := range a.Writes {
		key := a.Writes[i].Key
		for j := range b.Reads {
			if bytes.Equal(key, b.Reads[j].Key) {
				return true
			}
		}
		for j := range b.Ranges {
			if b.Ranges[j].Covers(key) {
				return true
			}
		}
		for j := range b.Writes {
			if writes && bytes.Equal(key, b.Writes[j].Key) {
				return true
			}
		}
	}
	return false
}
