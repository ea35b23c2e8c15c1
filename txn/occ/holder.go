package occ

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/txn"
)

// searchedReads bounds the time of [Set.Holder].
const searchedReads = 16384

// Holder returns the transaction that writes a key, or else the one with the lowest ID that has
// read it. It looks at a bounded number of reads, so it can miss a reader.
func (s *Set) Holder(key []byte) (holder txn.ID, found bool) {
	if holder, found = s.Writer(key); found || !s.Locked(key) {
		return holder, found
	}
	most := searchedReads / len(s.held)
	for id, work := range s.held {
		reads := slices.ContainsFunc(work.Reads[:min(len(work.Reads), most)], func(r txn.Read) bool { return bytes.Equal(r.Key, key) })
		if (reads || slices.ContainsFunc(work.Ranges[:min(len(work.Ranges), most)], func(r txn.Range) bool { return r.Covers(key) })) && (!found || id.Compare(holder) < 0) {
			holder, found = id, true
		}
	}
	return holder, found
}
