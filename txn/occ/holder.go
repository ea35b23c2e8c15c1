package occ

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/txn"
)

// Holder returns the transaction that writes a key, or else the one with the lowest ID that has
// read it. For the latter it looks at all transactions, and at the first reads of each.
func (s *Set) Holder(key []byte) (holder txn.ID, found bool) {
	if holder, found = s.Writer(key); found || !s.Locked(key) {
		return holder, found
	}
	for id, work := range s.held {
		reads := slices.ContainsFunc(work.Reads[:min(len(work.Reads), txn.BasicEntries)], func(r txn.Read) bool { return bytes.Equal(r.Key, key) })
		if (reads || slices.ContainsFunc(work.Ranges, func(r txn.Range) bool { return r.Covers(key) })) && (!found || id.Compare(holder) < 0) {
			holder, found = id, true
		}
	}
	return holder, found
}
