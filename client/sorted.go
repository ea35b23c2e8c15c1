package client

import "slices"

// maxRecentKeys bounds the keys that an insertion into [sortedKeys] moves.
const maxRecentKeys = 1024

// sortedKeys has the keys of a transaction's first entries in two sorted lists. With a single list,
// a transaction that writes and scans in turns would move all of its keys each time.
type sortedKeys struct{ old, recent []string }

// next returns the key of the entry that follows the position of a cursor.
func (s *sortedKeys) next(entries []entry, cur *cursor) (key string, ok bool) {
	for n := len(s.old) + len(s.recent); n < len(entries); n++ {
		i, _ := slices.BinarySearch(s.recent, entries[n].key)
		if s.recent = slices.Insert(s.recent, i, entries[n].key); len(s.recent) == maxRecentKeys {
			s.merge()
		}
	}
	key, ok = cur.nextOf(s.recent)
	if old, found := cur.nextOf(s.old); found && (!ok || cur.before(old, key)) {
		return old, true
	}
	return key, ok
}

// merge moves the recent keys among the old ones, from the end.
func (s *sortedKeys) merge() {
	end := len(s.old)
	s.old = append(s.old, s.recent...)
	for n, key := range slices.Backward(s.recent) {
		i, _ := slices.BinarySearch(s.old[:end], key)
		copy(s.old[i+n+1:], s.old[i:end])
		s.old[i+n], end = key, i
	}
	s.recent = s.recent[:0]
}
