package command

import (
	"math"

	"github.com/anodekv/anode/redis/internal/encoding"
)

var sortedSetCommands = []*Command{
	{"zadd", -4, Write, oneKey, with(zadd, addOptions{})},
	{"zincrby", 4, Write, oneKey, with(zadd, addOptions{incr: true})},
	{"zrem", -3, Write, oneKey, with(removeNamed, encoding.SortedSet)},
	{"zcard", 2, 0, oneKey, length(encoding.SortedSet)},
	{"zscore", 3, 0, oneKey, replyScores},
	{"zmscore", -3, 0, oneKey, func(c *call) { c.w.Array(len(c.args) - 2); replyScores(c) }},
	{"zrank", 3, 0, oneKey, with(zrank, front)},
	{"zrevrank", 3, 0, oneKey, with(zrank, back)},
	{"zcount", 4, 0, oneKey, with(zcount, byScore)},
	{"zlexcount", 4, 0, oneKey, with(zcount, byLex)},
	{"zrange", -4, 0, oneKey, with(zrange, rangeOptions{general: true})},
	{"zrangestore", -5, Write, twoKeys, with(zrange, rangeOptions{general: true, store: true})},
	{"zrevrange", -4, 0, oneKey, with(zrange, rangeOptions{reverse: true})},
	{"zrangebyscore", -4, 0, oneKey, with(zrange, rangeOptions{by: byScore})},
	{"zrevrangebyscore", -4, 0, oneKey, with(zrange, rangeOptions{by: byScore, reverse: true})},
	{"zrangebylex", -4, 0, oneKey, with(zrange, rangeOptions{by: byLex})},
	{"zrevrangebylex", -4, 0, oneKey, with(zrange, rangeOptions{by: byLex, reverse: true})},
	{"zremrangebyrank", 4, Write, oneKey, zremrangebyrank},
	{"zremrangebyscore", 4, Write, oneKey, with(zremrange, byScore)},
	{"zremrangebylex", 4, Write, oneKey, with(zremrange, byLex)},
	{"zpopmin", -2, Write, oneKey, with(zpop, front)},
	{"zpopmax", -2, Write, oneKey, with(zpop, back)},
	{"zmpop", -4, Write, countedKeys, with(zmpop, false)},
	{"bzpopmin", -3, Write | Blocking, keysAndTimeout, with(bzpop, front)},
	{"bzpopmax", -3, Write | Blocking, keysAndTimeout, with(bzpop, back)},
	{"bzmpop", -5, Write | Blocking, Positions{Counted: 2}, with(zmpop, true)},
	{"zrandmember", -2, 0, oneKey, with(randomElements, encoding.SortedSet)},
	{"zscan", -3, 0, oneKey, with(scanElements, encoding.SortedSet)},
	{"zunion", -3, 0, countedKeys, with(combineSorted, union)},
	{"zinter", -3, 0, countedKeys, with(combineSorted, intersection)},
	{"zdiff", -3, 0, countedKeys, with(combineSorted, difference)},
	{"zunionstore", -4, Write, keyAndCounted, with(combineSorted, union)},
	{"zinterstore", -4, Write, keyAndCounted, with(combineSorted, intersection)},
	{"zdiffstore", -4, Write, keyAndCounted, with(combineSorted, difference)},
	{"zintercard", -3, 0, countedKeys, zintercard},
}

// sortedSet is a collection with two keys for each member: by name, and by score and name.
type sortedSet struct{ *collection }

func (c *call) sortedSet(i int) sortedSet { return sortedSet{c.open(c.key(i), encoding.SortedSet)} }

// addOptions are the options of ZADD.
type addOptions struct{ nx, xx, gt, lt, ch, incr bool }

func (o *addOptions) parse(c *call) (members []element) {
	i := c.flags(2, map[string]*bool{"nx": &o.nx, "xx": &o.xx, "gt": &o.gt, "lt": &o.lt, "ch": &o.ch, "incr": &o.incr})
	switch rest := len(c.args) - i; {
	case rest == 0 || rest%2 != 0:
		fail(errSyntax)
	case o.nx && o.xx:
		fail("ERR XX and NX options at the same time are not compatible")
	case o.nx && (o.gt || o.lt), o.gt && o.lt:
		fail("ERR GT, LT, and/or NX options at the same time are not compatible")
	case o.incr && rest > 2:
		fail("ERR INCR option supports a single increment-element pair")
	}
	for ; i < len(c.args); i += 2 {
		members = append(members, element{name: string(c.args[i+1]), score: parseFloat(c.args[i], errNotFloat)})
	}
	return members
}

func zadd(c *call, o addOptions) {
	members, z := o.parse(c), c.sortedSet(1)
	found := z.find(namesOf(members)...)
	counted, accepted := int64(0), false
	for _, m := range members {
		old, exists := found[m.name]
		if exists && o.nx || !exists && o.xx {
			continue
		}
		if o.incr {
			if m.score += old.score; math.IsNaN(m.score) {
				fail("ERR resulting score is not a number (NaN)")
			}
		}
		if exists && (o.gt && m.score <= old.score || o.lt && m.score >= old.score) {
			continue
		}
		found[m.name], accepted = m, true
		if exists {
			if m.score == old.score {
				continue
			}
			z.remove(old)
		}
		z.insert(m)
		if !exists || o.ch {
			counted++
		}
	}
	z.save()
	switch {
	case !o.incr:
		c.w.Int(counted)
	case accepted:
		c.w.Double(found[members[0].name].score)
	default:
		c.w.Null()
	}
}

func replyScores(c *call) {
	for _, value := range c.sortedSet(1).values(c.every(2, 1)...) {
		if value == nil {
			c.w.Null()
		} else {
			c.w.Double(encoding.DecodeScore(value))
		}
	}
}

func zrank(c *call, end side) {
	z := c.sortedSet(1)
	value := c.field(z.collection)
	if value == nil {
		c.w.Null()
		return
	}
	if at := encoding.AtScore(encoding.DecodeScore(value), string(c.args[2])); end == front {
		c.w.Int(z.count(interval{allScores.start, at}))
	} else {
		c.w.Int(z.count(interval{at, allScores.end}) - 1)
	}
}

func zpop(c *call, end side) {
	c.atMost(3)
	n, counted := int64(1), len(c.args) == 3
	if counted {
		n = c.atLeast(2, 0, errNegative)
	}
	c.replyPairs(encoding.SortedSet, c.sortedSet(1).pop(end, n), counted && c.w.RESP3)
}

func bzpop(c *call, end side) {
	if o := c.blockingPop(encoding.SortedSet, 3); o != nil {
		m := sortedSet{o}.pop(end, 1)[0]
		c.w.BulkString(m.name)
		c.w.Double(m.score)
	}
}

func zmpop(c *call, blocking bool) {
	if o, end, n := c.multiPop(encoding.SortedSet, blocking, "min", "max"); o != nil {
		c.replyPairs(encoding.SortedSet, sortedSet{o}.pop(end, n), true)
	}
}
