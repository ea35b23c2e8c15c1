package command

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// order is what the bounds of a range in a sorted set refer to.
type order uint8

const (
	byRank order = iota
	byScore
	byLex
)

// interval is the suffixes from start up to end, among the keys by score.
type interval struct{ start, end string }

var allScores = interval{encoding.ByScore, after(encoding.ByScore)}

// floor returns a suffix that no member is below.
func (z sortedSet) floor() string { return encoding.AtScore(z.Lowest(), "") }

// storedWithin is [sortedSet.within] in the order of the stored keys.
func (z sortedSet) storedWithin(in interval, reverse bool, skip, n int64) (members []element) {
	if n == 0 || skip < 0 || skip >= z.Count {
		return nil
	}
	in, skip = z.seek(in, reverse, skip)
	limit := z.Count
	if 0 < n && n < z.Count {
		limit = skip + n
	}
	for suffix := range z.scores(in, reverse, limit) {
		if skip--; skip < 0 {
			z.c.load(len(z.prefix) + len(suffix))
			score, name := encoding.ParseScore(suffix)
			members = append(members, element{name: name, score: score, stub: z.Stubs && z.IsStub(name)})
		}
	}
	return members
}

// storedRanked is [sortedSet.ranked] in the order of the stored keys. It scans from the nearer end.
func (z sortedSet) storedRanked(first, n int64, reverse bool) (members []element) {
	if behind := z.Count - first - n; behind < first {
		members = z.storedWithin(allScores, !reverse, behind, n)
		slices.Reverse(members)
	} else {
		members = z.storedWithin(allScores, reverse, first, n)
	}
	if int64(len(members)) != n {
		fail(errDamaged)
	}
	return members
}

// scoreBound returns the suffix for a bound such as "1.5" or "(1.5".
func scoreBound(arg []byte, upper bool) string {
	text, open := bytes.CutPrefix(arg, []byte("("))
	var score float64
	if len(text) > 0 {
		score = parseFloat(text, "ERR min or max is not a float")
	}
	if open != upper {
		return encoding.AfterScore(score)
	}
	return encoding.AtScore(score, "")
}

// lexBound returns the suffix for a bound such as "[a", "(a", "-" or "+" among members of a score.
func lexBound(arg []byte, upper bool, score float64) string {
	switch {
	case string(arg) == "-":
		return allScores.start
	case string(arg) == "+":
		return allScores.end
	case len(arg) == 0 || arg[0] != '(' && arg[0] != '[':
		fail("ERR min or max not valid string range item")
	}
	at := encoding.AtScore(score, string(arg[1:]))
	if open := arg[0] == '('; open != upper {
		return at + "\x00"
	}
	return at
}

// interval opens the sorted set at argument i, and parses the two bounds after it.
func (c *call) interval(i int, by order, reverse bool) (sortedSet, interval) {
	low, high := c.args[i+1], c.args[i+2]
	if reverse {
		low, high = high, low
	}
	if by == byScore {
		in := interval{scoreBound(low, false), scoreBound(high, true)}
		return c.sortedSet(i), in
	}
	at := func(score float64) interval {
		return interval{lexBound(low, false, score), lexBound(high, true, score)}
	}
	names, z := at(0), c.sortedSet(i)
	if !z.stored {
		return z, names
	}
	if !z.Index.Hides {
		z.prefetch(z.rangeOf(z.floor(), allScores.end, false, 1), z.rangeOf(z.floor(), allScores.end, true, 1))
	}
	if score := z.storedRanked(0, 1, false)[0].score; score == z.storedRanked(0, 1, true)[0].score {
		return z, at(score)
	}
	return z, z.search(names)
}

// search finds a range of names, given at score 0, among members with different scores. Redis does
// not define the result, but gets the expected one if the names rise with the scores.
func (z sortedSet) search(names interval) interval {
	in := interval{allScores.end, allScores.end}
	suffixes := z.scores(allScores, false, 0)
	if z.Stubs {
		var all []string
		for _, m := range sorted(z.Type, z.all()) {
			all = append(all, m.atScore())
		}
		suffixes = slices.Values(all)
	}
	for suffix := range suffixes {
		_, name := encoding.ParseScore(suffix)
		at := encoding.AtScore(0, name)
		if at >= names.end {
			in.end = suffix
			break
		}
		if at >= names.start {
			in.start = min(in.start, suffix)
		}
	}
	return in
}

func zcount(c *call, by order) {
	z, in := c.interval(1, by, false)
	c.w.Int(z.count(in))
}

// rangeOptions are the options of ZRANGE, or what the name of an older command implies.
type rangeOptions struct {
	by                         order
	reverse, store, withScores bool
	general                    bool // arguments can set by and reverse
	skip, limit                int64
}

func (o *rangeOptions) parse(c *call, i int) {
	for o.limit = -1; i < len(c.args); i++ {
		switch word := c.word(i); {
		case word == "withscores" && !o.store:
			o.withScores = true
		case word == "limit" && i+2 < len(c.args):
			o.skip, o.limit = c.int(i+1), c.int(i+2)
			i += 2
		case word == "rev" && o.general && !o.reverse:
			o.reverse = true
		case word == "byscore" && o.general && o.by == byRank:
			o.by = byScore
		case word == "bylex" && o.general && o.by == byRank:
			o.by = byLex
		default:
			fail(errSyntax)
		}
	}
	switch {
	case o.limit != -1 && o.by == byRank:
		fail(errSyntax + ", LIMIT is only supported in combination with either BYSCORE or BYLEX")
	case o.withScores && o.by == byLex:
		fail(errSyntax + ", WITHSCORES not supported in combination with BYLEX")
	}
}

// find returns the members between the two bounds after the sorted set at argument i.
func (o *rangeOptions) find(c *call, i int) []element {
	if o.by == byRank {
		start, stop, z := c.int(i+1), c.int(i+2), c.sortedSet(i)
		first, n := span(start, stop, z.Count)
		return z.whole(z.ranked(first, n, o.reverse))
	}
	z, in := c.interval(i, o.by, o.reverse)
	return z.whole(z.within(in, o.reverse, o.skip, o.limit))
}

func zrange(c *call, o rangeOptions) {
	i := 1
	if o.store {
		i++
	}
	o.parse(c, i+3)
	members := o.find(c, i)
	if o.store {
		c.storeAll(c.key(1), encoding.SortedSet, members)
	} else {
		c.replyElements(encoding.SortedSet, members, o.withScores)
	}
}
