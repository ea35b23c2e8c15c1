package command

import (
	"iter"
	"slices"
	"strings"

	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/txn/turn"
)

// A transaction cannot delete the keys of very many members. So a command removes a large range by
// hiding it: it adds the range to the set's [encoding.Removals], and takes the members out of the
// counts. The clean-up deletes their keys later.

const (
	// maxDeletedBytes bounds the keys by score that a removal of a range deletes by itself.
	maxDeletedBytes = 128 << 10
	// maxRemovals bounds the hidden ranges of a set, so that they fit into a value at any
	// feature level.
	maxRemovals = (1 << 20) / (5 * encoding.MaxKeyBytes)
)

// removals returns the hidden ranges of a sorted set, or nil if the root says that there are none.
func (o *collection) removals() *encoding.Removals {
	if o.Index.Hides && o.edits.removals == nil {
		o.edits.removals = encoding.DecodeRemovals(o.c.get(o.elementKey(encoding.AtRemovals)))
	}
	return o.edits.removals
}

// hides reports whether a key of an element belongs to a member that was removed.
func (o *collection) hides(suffix string, value []byte) bool {
	return o.Index.Hides && value != nil && o.removals().Hides(suffix, value)
}

// visible is [collection.scan] without the members that were removed.
func (o *collection) visible(start, end string, reverse bool, limit int64) iter.Seq2[string, []byte] {
	rs := o.removals()
	if rs == nil {
		return o.scan(start, end, reverse, limit)
	}
	return func(yield func(string, []byte) bool) {
		left := limit
		for suffix, value := range o.scan(start, end, reverse, 0) {
			if rs.Hides(suffix, value) {
				continue
			}
			if left--; !yield(suffix, value) || left == 0 {
				return
			}
		}
	}
}

// scores returns the suffixes of the members in an interval. A limit of 0 is none.
func (z sortedSet) scores(in interval, reverse bool, limit int64) iter.Seq[string] {
	return func(yield func(string) bool) {
		pieces, left := z.populated(in), limit
		if reverse {
			slices.Reverse(pieces)
		}
		for _, piece := range pieces {
			for suffix := range z.visible(piece.start, piece.end, reverse, limit) {
				if left--; !yield(suffix) || left == 0 {
					return
				}
			}
		}
	}
}

// populated returns the pieces of an interval that can have members, in order.
func (z sortedSet) populated(in interval) (pieces []interval) {
	var gaps []interval
	if rs := z.removals(); rs != nil {
		for _, r := range rs.List {
			gaps = append(gaps, interval{r.Start, r.AddedStart}, interval{r.AddedEnd, r.End})
		}
	}
	slices.SortFunc(gaps, func(a, b interval) int { return strings.Compare(a.start, b.start) })
	start := max(in.start, z.floor())
	for _, gap := range append(gaps, interval{in.end, in.end}) {
		if end := min(gap.start, in.end); start < end {
			pieces = append(pieces, interval{start, end})
		}
		start = max(start, gap.end)
	}
	return pieces
}

// above returns the lowest suffix above another that a key of the set can have.
func (z sortedSet) above(suffix string) string {
	if len(z.prefix)+len(suffix) < encoding.MaxKeyBytes {
		return suffix + "\x00"
	}
	return afterPrefix(suffix)
}

// afterPrefix returns the lowest suffix above all that begin with another.
func afterPrefix(suffix string) string { return string(turn.Prefix([]byte(suffix)).End) }

// epochOfNew returns what the values of a new member must end with, so that no removal hides it.
func (z sortedSet) epochOfNew(suffix string) (epoch []byte) {
	rs := z.removals()
	for i := 0; rs != nil && i < len(rs.List); i++ {
		if r := &rs.List[i]; r.Contains(suffix) {
			if epoch = rs.EncodedEpoch(); suffix < r.AddedStart || suffix >= r.AddedEnd {
				r.AddedStart, r.AddedEnd = min(r.AddedStart, suffix), max(r.AddedEnd, z.above(suffix))
				z.edits.removalsChanged = true
			}
		}
	}
	return epoch
}

// few reports whether a command should delete the keys of some members by itself.
func (z sortedSet) few(members []element) bool {
	bytes := 0
	for _, m := range members {
		bytes += len(z.prefix) + min(len(m.name), encoding.MaxKeyBytes)
	}
	return int64(len(members)) <= z.c.store.shape.deleted && bytes <= maxDeletedBytes
}

// deleteRange deletes neighbouring members, and saves the set. If they are the lowest ones, later
// scans begin behind them: shards keep deleted keys for a while, and a queue leaves many of them.
func (z sortedSet) deleteRange(members []element, lowest bool) {
	if lowest && len(members) > 0 {
		z.SetLowest(members[len(members)-1].score)
	}
	z.removeAll(members)
}

// removeMany removes any number of neighbouring members, but at least one, and saves the set.
// A range that ends inside a tie is deleted and not hidden, because stubs have another order there.
func (z sortedSet) removeMany(r ranks) {
	switch rs := z.removals(); {
	case r.first < 0 || r.n <= 0 || r.first+r.n > z.Count:
		fail(errDamaged)
	case r.n == z.Count:
		z.c.delete(z.key)
	case rs != nil && len(rs.List) >= maxRemovals, z.splitsTie(r.first), z.splitsTie(r.first + r.n):
		z.deleteRange(z.ranked(r.first, r.n, false), r.first == 0)
	default:
		z.hide(r)
	}
}

func (z sortedSet) hide(r ranks) {
	first, last := z.storedRanked(r.first, 1, false)[0], z.storedRanked(r.first+r.n-1, 1, false)[0]
	start, end := encoding.AtScore(first.score, first.name), z.above(encoding.AtScore(last.score, last.name))
	if r.first == 0 {
		z.SetLowest(last.score)
	}
	z.Index.Hides = true
	rs := z.removals()
	rs.Epoch++
	rs.List = append(rs.List, encoding.Removal{Epoch: rs.Epoch, Start: start, End: end, AddedStart: end, AddedEnd: start})
	z.edits.hidden, z.edits.removalsChanged, z.changed = r, true, true
	z.Count -= r.n
	z.save()
}

// pop removes up to n members at one end, and saves the set.
func (z sortedSet) pop(end side, n int64) []element {
	n = min(n, z.Count)
	members := z.whole(z.ranked(0, n, end == back))
	switch {
	case z.few(members):
		z.deleteRange(members, end == front)
	case end == front:
		z.removeMany(ranks{0, n})
	default:
		z.removeMany(ranks{z.Count - n, n})
	}
	return members
}

func zremrangebyrank(c *call) {
	start, stop, z := c.int(2), c.int(3), c.sortedSet(1)
	first, n := span(start, stop, z.Count)
	c.w.Int(n)
	if n <= c.store.shape.deleted {
		if members := z.ranked(first, n, false); z.few(members) {
			z.deleteRange(members, first == 0)
			return
		}
	}
	z.removeMany(ranks{first, n})
}

// zremrange is ZREMRANGEBYSCORE and ZREMRANGEBYLEX.
func zremrange(c *call, by order) {
	z, in := c.interval(1, by, false)
	if members := z.within(in, false, 0, c.store.shape.deleted+1); z.few(members) {
		z.deleteRange(members, in.start <= z.floor())
		c.w.Int(int64(len(members)))
		return
	}
	r := ranks{z.count(interval{allScores.start, in.start}), z.count(in)}
	z.removeMany(r)
	c.w.Int(r.n)
}
