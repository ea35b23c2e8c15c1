package client

import (
	"slices"
	"sort"
)

// maxLeafKeys bounds the keys that a change of [sortedKeys] moves.
const maxLeafKeys = 512

// sortedKeys is a set of keys in ascending order, cut into leaves. None of these is empty.
type sortedKeys [][]string

// leafOf returns the last leaf that does not begin above a key, or else the first.
func (s sortedKeys) leafOf(key string) int {
	return max(sort.Search(len(s), func(i int) bool { return s[i][0] > key })-1, 0)
}

// add inserts a key. Adding it twice has no effect.
func (s *sortedKeys) add(key string) {
	if len(*s) == 0 {
		*s = append(*s, []string{key})
		return
	}
	n := s.leafOf(key)
	i, found := slices.BinarySearch((*s)[n], key)
	if found {
		return
	}
	leaf := slices.Insert((*s)[n], i, key)
	(*s)[n] = leaf
	if len(leaf) == maxLeafKeys {
		*s = slices.Replace(*s, n, n+1, leaf[:maxLeafKeys/2], slices.Clone(leaf[maxLeafKeys/2:]))
	}
}

// remove removes a key, if it is there.
func (s *sortedKeys) remove(key string) {
	if len(*s) == 0 {
		return
	}
	n := s.leafOf(key)
	switch i, found := slices.BinarySearch((*s)[n], key); {
	case !found:
	case len((*s)[n]) == 1:
		*s = slices.Delete(*s, n, n+1)
	default:
		(*s)[n] = slices.Delete((*s)[n], i, i+1)
	}
}

// next returns the key that follows the position of a cursor.
func (s sortedKeys) next(cur *cursor) (key string, ok bool) {
	if len(s) == 0 {
		return "", false
	}
	n, step := len(s)-1, -1
	switch {
	case !cur.reverse:
		n, step = s.leafOf(max(cur.start, cur.last)), 1
	case cur.started:
		n = s.leafOf(cur.last)
	case cur.end != "":
		n = s.leafOf(cur.end)
	}
	if key, ok = cur.nextOf(s[n]); ok || n+step < 0 || n+step == len(s) {
		return key, ok
	}
	return cur.nextOf(s[n+step])
}

// ownKeys has the keys of a transaction's entries for its scans. The first scan that finds one of
// them absent drops it, so that later scans need not pass it again.
type ownKeys struct {
	keys    sortedKeys
	listed  int  // the first entries, whose keys it has got
	dropped bool // any key
}

// next returns the key of the entry that follows the position of a cursor, unless it was dropped.
func (o *ownKeys) next(entries []entry, cur *cursor) (key string, ok bool) {
	for ; o.listed < len(entries); o.listed++ {
		o.keys.add(entries[o.listed].key)
	}
	return o.keys.next(cur)
}

func (o *ownKeys) drop(key string) {
	o.keys.remove(key)
	o.dropped = true
}

// restore takes back the drop of a key whose entry is about to change.
func (o *ownKeys) restore(key string) {
	if o.dropped {
		o.keys.add(key)
	}
}
