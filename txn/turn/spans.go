package turn

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/anodekv/anode/txn"
)

// MaxSpans and maxBytes bound each list of a request for a turn. A transaction with more keys also
// takes some of the keys between its own. FewSpans is the least bound.
const (
	MaxSpans = 1 << 14
	maxBytes = 1 << 20
	FewSpans = 128
)

// Spans is a set of keys: ranges in ascending order that do not overlap. Their positions are
// unused.
type Spans []txn.Range

// Key returns the range of a single key.
func Key(key []byte) txn.Range {
	end := txn.NextKey(key)
	return txn.Range{Start: end[:len(key):len(key)], End: end}
}

// IsKey reports whether a range is that of a single key.
func IsKey(r txn.Range) bool {
	return len(r.End) == len(r.Start)+1 && r.End[len(r.Start)] == 0 && bytes.HasPrefix(r.End, r.Start)
}

// Prefix returns the range of the keys with a prefix.
func Prefix(prefix []byte) txn.Range {
	end := bytes.Clone(prefix)
	for len(end) > 0 && end[len(end)-1] == 0xff { // bytes.TrimRight would take all invalid UTF-8 for 0xff
		end = end[:len(end)-1]
	}
	if len(end) > 0 {
		end[len(end)-1]++
	}
	return txn.Range{Start: prefix, End: end}
}

// PrefixOf returns a prefix of all keys in a range.
func PrefixOf(r txn.Range) []byte {
	n := common(r.Start, r.End)
	if n < len(r.Start) && n == len(r.End)-1 && r.End[n] == r.Start[n]+1 {
		n++ // the range ends with the last key of the longer prefix
	}
	return r.Start[:n]
}

// common returns the length of the common prefix of two keys.
func common(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// below reports whether a key is below the end of a range.
func below(key, end []byte) bool { return len(end) == 0 || bytes.Compare(key, end) < 0 }

// endsFirst reports whether the end a is below the end b.
func endsFirst(a, b []byte) bool { return len(a) > 0 && below(a, b) }

// Join returns the keys of some ranges, in their memory. Ranges that only touch stay apart, because
// a user's range must lie within one of its prefixes.
func Join(ranges []txn.Range) Spans {
	slices.SortFunc(ranges, func(a, b txn.Range) int { return bytes.Compare(a.Start, b.Start) })
	s := ranges[:0]
	for _, r := range ranges {
		switch last := len(s) - 1; {
		case !below(r.Start, r.End):
		case last < 0 || !below(r.Start, s[last].End):
			s = append(s, txn.Range{Start: r.Start, End: r.End})
		case endsFirst(s[last].End, r.End):
			s[last].End = r.End
		}
	}
	return s
}

// Clone is [Join] into new memory.
func Clone(ranges []txn.Range) Spans {
	own := make([]txn.Range, len(ranges))
	for i, r := range ranges {
		own[i] = txn.Range{Start: bytes.Clone(r.Start), End: bytes.Clone(r.End)}
	}
	return Join(own)
}

// Coarsen returns at most n spans, and fewer if their keys are long. It closes the gaps between the
// most similar keys.
func (s Spans) Coarsen(n int) Spans {
	size, longest := 0, 0
	for _, r := range s {
		size, longest = size+len(r.Start)+len(r.End), max(longest, len(r.Start), len(r.End))
	}
	if size > maxBytes {
		n = min(n, max(FewSpans, maxBytes/(2*longest)))
	}
	if len(s) <= n {
		return s
	}
	gaps, similar := make([]int, len(s)-1), make([]int, len(s)-1) // gap i follows span i
	for i := range gaps {
		gaps[i], similar[i] = i, common(s[i].End, s[i+1].Start)
	}
	slices.SortFunc(gaps, func(a, b int) int { return cmp.Or(similar[a]-similar[b], a-b) })
	gaps = append(gaps[:n-1], len(s)-1)
	slices.Sort(gaps)
	coarse, first := make(Spans, n), 0
	for i, last := range gaps {
		coarse[i], first = txn.Range{Start: s[first].Start, End: s[last].End}, last+1
	}
	return coarse
}

// from returns the spans that end above a key.
func (s Spans) from(key []byte) Spans {
	return s[sort.Search(len(s), func(i int) bool { return below(key, s[i].End) }):]
}

// Has reports whether a key is in the set.
func (s Spans) Has(key []byte) bool {
	_, found := s.Find(key)
	return found
}

// Find returns the span that has a key.
func (s Spans) Find(key []byte) (span txn.Range, found bool) {
	if s = s.from(key); len(s) == 0 || bytes.Compare(s[0].Start, key) > 0 {
		return txn.Range{}, false
	}
	return s[0], true
}

// Contains reports whether one span has all keys of a range.
func (s Spans) Contains(r txn.Range) bool {
	s = s.from(r.Start)
	return len(s) > 0 && bytes.Compare(s[0].Start, r.Start) <= 0 && !endsFirst(s[0].End, r.End)
}

// meets reports whether a key of a range is in the set.
func (s Spans) meets(r txn.Range) bool {
	s = s.from(r.Start)
	return len(s) > 0 && below(s[0].Start, r.End)
}

// Overlaps reports whether a key is in both sets.
func (s Spans) Overlaps(other Spans) bool {
	if len(s) > len(other) {
		s, other = other, s
	}
	return slices.ContainsFunc(s, other.meets)
}

// Intersect returns the keys that are in both sets.
func (s Spans) Intersect(other Spans) (both Spans) {
	for _, a := range s {
		for _, b := range other.from(a.Start) {
			if !below(b.Start, a.End) {
				break
			}
			if bytes.Compare(a.Start, b.Start) > 0 {
				b.Start = a.Start
			}
			if endsFirst(a.End, b.End) {
				b.End = a.End
			}
			both = append(both, b)
		}
	}
	return both
}

func (s Spans) writtenBy(work *txn.Work) (key []byte, found bool) {
	for i := range work.Writes {
		if key := work.Writes[i].Key; s.Has(key) {
			return key, true
		}
	}
	return nil, false
}
