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
	if all := s.Holders(key); len(all) > 0 {
		return all[0], true
	}
	return txn.ID{}, false
}

// Holders is [Set.Holder] for all readers, in the order of their IDs.
func (s *Set) Holders(key []byte) (all []txn.ID) {
	if writer, found := s.Writer(key); found {
		return []txn.ID{writer}
	}
	if !s.Locked(key) {
		return nil
	}
	most := searchedReads / len(s.held)
	for id, work := range s.held {
		reads := slices.ContainsFunc(work.Reads[:min(len(work.Reads), most)], func(r txn.Read) bool { return bytes.Equal(r.Key, key) })
		if reads || slices.ContainsFunc(work.Ranges[:min(len(work.Ranges), most)], func(r txn.Range) bool { return r.Covers(key) }) {
			all = append(all, id)
		}
	}
	slices.SortFunc(all, txn.ID.Compare)
	return all
}
