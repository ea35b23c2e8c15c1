package command

import (
	"slices"
	"strings"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// Long names are stored as stubs, see [encoding.Root.Abridge]. Scans, the index and hidden ranges
// know only these. A command reads a whole name if it returns it, or has to order a tie: members
// with the same score and the same head. A tie has the same ranks in the stored and the true order.

// atName returns the suffix of the key of a field or member.
func (o *collection) atName(name string) string {
	stored, _ := o.Abridge(name)
	return encoding.AtName(stored)
}

// storeName returns the stored form of a new name, and writes the whole one if that is a stub.
func (o *collection) storeName(name string) string {
	stored, stub := o.Abridge(name)
	if stub {
		o.put(encoding.AtWhole(stored), []byte(name))
		o.Stubs = true
	}
	return stored
}

// whole replaces the stubs among some elements by their names.
func (o *collection) whole(elements []element) []element {
	if o.Stubs {
		o.readNames(elements, func(int) bool { return true })
	}
	return elements
}

// readNames is [collection.whole] for the elements at some indexes.
func (o *collection) readNames(elements []element, wanted func(i int) bool) {
	var keys []string
	var stubs []*element
	for i := range elements {
		if e := &elements[i]; e.stub && wanted(i) {
			keys, stubs = append(keys, o.elementKey(encoding.AtWhole(e.name))), append(stubs, e)
		}
	}
	for i, name := range o.c.getAll(keys...) {
		if len(name) <= o.HeadBytes() {
			fail(errDamaged)
		}
		stubs[i].name, stubs[i].stub = string(name), false
	}
}

// tied reports whether members i and i+1 exist and belong to one tie.
func (z sortedSet) tied(members []element, i int) bool {
	if i < 0 || i+1 >= len(members) {
		return false
	}
	a, b, n := &members[i], &members[i+1], z.HeadBytes()
	return a.score == b.score && len(a.name) >= n && strings.HasPrefix(b.name, a.name[:n])
}

// tieOf returns the interval of the tie of a suffix. It is empty for a short name.
func (z sortedSet) tieOf(suffix string) interval {
	n := len(z.floor()) + z.HeadBytes()
	if len(suffix) < n {
		return interval{suffix, suffix}
	}
	return interval{suffix[:n], afterPrefix(suffix[:n])}
}

// untie replaces neighbours in the stored order by the members that truly have their ranks.
func (z sortedSet) untie(members []element, reverse bool) []element {
	if !z.Stubs || len(members) == 0 {
		return members
	}
	if reverse {
		slices.Reverse(members)
	}
	first, last := members[0].atScore(), members[len(members)-1].atScore()
	before := z.storedWithin(interval{z.tieOf(first).start, first}, false, 0, -1)
	all := slices.Concat(before, members, z.storedWithin(interval{z.above(last), z.tieOf(last).end}, false, 0, -1))
	z.readNames(all, func(i int) bool { return z.tied(all, i-1) || z.tied(all, i) })
	if copy(members, sorted(encoding.SortedSet, all)[len(before):]); reverse {
		slices.Reverse(members)
	}
	return members
}

// splitsTie reports whether the members before and at a rank belong to one tie.
func (z sortedSet) splitsTie(rank int64) bool {
	return z.Stubs && z.tied(z.storedWithin(allScores, false, rank-1, 2), 0)
}

// needsNames reports whether a bound cannot be compared with stored keys.
func (z sortedSet) needsNames(bound string) bool {
	return z.Stubs && len(bound) > len(z.floor())+z.HeadBytes() || len(z.prefix)+len(bound) > encoding.MaxKeyBytes
}

// ranksOf returns the ranks of an interval whose bounds have names of any length.
func (z sortedSet) ranksOf(in interval) ranks {
	rank := func(bound string) int64 {
		tie := z.tieOf(bound)
		n := z.storedCount(interval{allScores.start, tie.start})
		for _, m := range z.whole(z.storedWithin(tie, false, 0, -1)) {
			if m.atScore() < bound {
				n++
			}
		}
		return n
	}
	first := rank(in.start)
	return ranks{first, max(rank(in.end)-first, 0)}
}

// count returns the number of members in an interval.
func (z sortedSet) count(in interval) int64 {
	if z.needsNames(in.start) || z.needsNames(in.end) {
		return z.ranksOf(in).n
	}
	return z.storedCount(in)
}

// within returns up to n members of an interval, after skipping some. A negative n is no limit.
// Some of them may be stubs.
func (z sortedSet) within(in interval, reverse bool, skip, n int64) []element {
	if !z.needsNames(in.start) && !z.needsNames(in.end) {
		return z.untie(z.storedWithin(in, reverse, skip, n), reverse)
	}
	r := z.ranksOf(in)
	if skip < 0 || skip >= r.n {
		return nil
	}
	if reverse {
		r.first = z.Count - r.first - r.n
	}
	if n < 0 {
		n = r.n
	}
	return z.ranked(r.first+skip, min(n, r.n-skip), reverse)
}

// ranked returns n members from a rank on. Some of them may be stubs.
func (z sortedSet) ranked(first, n int64, reverse bool) []element {
	return z.untie(z.storedRanked(first, n, reverse), reverse)
}
