package command

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// maxLookups bounds the members that a command looks up one by one. Each lookup counts towards the
// size of the transaction, and a scan counts once.
const maxLookups = 1024

// operand is a set or sorted set in a union, intersection or difference.
type operand struct {
	*collection
	weight float64
}

// An aggregate combines two scores of a member.
type aggregate func(a, b float64) float64

// An operation combines operands. The result has no order.
type operation func([]operand, aggregate) []element

var aggregates = map[string]aggregate{"sum": sum, "min": math.Min, "max": math.Max}

func sum(a, b float64) float64 { return orZero(a + b) }

func orZero(score float64) float64 {
	if math.IsNaN(score) || score == 0 {
		return 0
	}
	return score
}

// operands opens the keys among the arguments from first up to end. Each is a set or of type t.
func (c *call) operands(first, end int, t encoding.Type) (operands []operand) {
	keys := c.keys(first, end)
	for i, value := range c.getAll(keys...) {
		is := t
		if encoding.TypeOf(value) == encoding.Set {
			is = encoding.Set
		}
		operands = append(operands, operand{c.open(keys[i], is), 1})
	}
	return operands
}

// among returns at least those of some members that an operand has. It is one of n operands.
func (o operand) among(members []element, n int) map[string]element {
	if len(members) <= maxLookups/n && int64(len(members)) < o.Count {
		return o.find(namesOf(members)...)
	}
	found := make(map[string]element)
	for _, m := range o.all() {
		found[m.name] = m
	}
	return found
}

func smallestFirst(operands []operand) {
	slices.SortStableFunc(operands, func(a, b operand) int { return cmp.Compare(a.Count, b.Count) })
}

func union(operands []operand, combine aggregate) []element {
	smallestFirst(operands) // the order of additions decides how they round
	result := make(map[string]element)
	for _, o := range operands {
		for _, m := range o.all() {
			m.score = orZero(m.score * o.weight)
			if before, ok := result[m.name]; ok {
				m.score = combine(before.score, m.score)
			}
			result[m.name] = m
		}
	}
	return slices.Collect(maps.Values(result))
}

func intersection(operands []operand, combine aggregate) []element {
	smallestFirst(operands)
	result := union(operands[:1], combine)
	for _, o := range operands[1:] {
		found, kept := o.among(result, len(operands)), result[:0]
		for _, m := range result {
			if other, ok := found[m.name]; ok {
				m.score = combine(m.score, orZero(other.score*o.weight))
				kept = append(kept, m)
			}
		}
		result = kept
	}
	return result
}

func difference(operands []operand, _ aggregate) []element {
	result := operands[0].all()
	for _, o := range operands[1:] {
		found := o.among(result, len(operands))
		result = slices.DeleteFunc(result, func(m element) bool {
			_, ok := found[m.name]
			return ok
		})
	}
	return result
}

// countLimit parses "[LIMIT n]" at argument i.
func (c *call) countLimit(i int) (limit int64) {
	for ; c.option(i, "limit"); i += 2 {
		limit = c.atLeast(i+1, 0, "ERR LIMIT can't be negative")
	}
	return cmp.Or(limit, math.MaxInt64)
}

// countedOperands parses "numkeys key..." at argument i, and returns the index after it.
func (c *call) countedOperands(i int) (operands []operand, end int) {
	n := c.int(i)
	switch {
	case n < 1:
		failf("ERR at least 1 input key is needed for '%s' command", c.name)
	case n >= int64(len(c.args)-i):
		fail(errSyntax)
	}
	end = i + 1 + int(n)
	return c.operands(i+1, end, encoding.SortedSet), end
}

// combineSorted is ZUNION, ZINTER, ZDIFF and their forms that store.
func combineSorted(c *call, op operation) {
	stores, weighted := strings.HasSuffix(c.name, "store"), !strings.HasPrefix(c.name, "zdiff")
	i := 1
	if stores {
		i++
	}
	operands, i := c.countedOperands(i)
	combine, withScores := aggregate(sum), false
	for ; i < len(c.args); i++ {
		switch word := c.word(i); {
		case word == "weights" && weighted && i+len(operands) < len(c.args):
			for j := range operands {
				i++
				operands[j].weight = parseFloat(c.args[i], "ERR weight value is not a float")
			}
		case word == "aggregate" && weighted && aggregates[c.word(i+1)] != nil:
			i++
			combine = aggregates[c.word(i)]
		case word == "withscores" && !stores:
			withScores = true
		default:
			fail(errSyntax)
		}
	}
	if result := op(operands, combine); stores {
		c.storeAll(c.key(1), encoding.SortedSet, result)
	} else {
		c.replyElements(encoding.SortedSet, sorted(encoding.SortedSet, result), withScores)
	}
}

func zintercard(c *call) {
	operands, end := c.countedOperands(1)
	c.w.Int(min(c.countLimit(end), int64(len(intersection(operands, sum)))))
}
