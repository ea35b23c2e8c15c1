package command

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// side is an end of a list or sorted set.
type side bool

const (
	front side = false
	back  side = true
)

var listCommands = []*Command{
	{"lpush", -3, Write, oneKey, with(push, front)},
	{"rpush", -3, Write, oneKey, with(push, back)},
	{"lpushx", -3, Write, oneKey, with(pushExisting, front)},
	{"rpushx", -3, Write, oneKey, with(pushExisting, back)},
	{"lpop", -2, Write, oneKey, with(pop, front)},
	{"rpop", -2, Write, oneKey, with(pop, back)},
	{"lmpop", -4, Write, countedKeys, with(lmpop, false)},
	{"lmove", 5, Write, twoKeys, func(c *call) { move(c, c.end(3), c.end(4), noWait) }},
	{"rpoplpush", 3, Write, twoKeys, func(c *call) { move(c, back, front, noWait) }},
	{"blpop", -3, Write | Blocking, keysAndTimeout, with(bpop, front)},
	{"brpop", -3, Write | Blocking, keysAndTimeout, with(bpop, back)},
	{"blmpop", -5, Write | Blocking, Positions{Counted: 2}, with(lmpop, true)},
	{"blmove", 6, Write | Blocking, twoKeys, func(c *call) { move(c, c.end(3), c.end(4), c.timeout(5)) }},
	{"brpoplpush", 4, Write | Blocking, twoKeys, func(c *call) { move(c, back, front, c.timeout(3)) }},
	{"llen", 2, 0, oneKey, length(encoding.List)},
	{"lindex", 3, 0, oneKey, lindex},
	{"lrange", 4, 0, oneKey, lrange},
	{"lpos", -3, 0, oneKey, lpos},
	{"lset", 4, Write, oneKey, lset},
	{"linsert", 5, Write, oneKey, linsert},
	{"lrem", 4, Write, oneKey, lrem},
	{"ltrim", 4, Write, oneKey, ltrim},
}

// list is a collection whose elements have consecutive indexes. Its methods count from 0.
type list struct{ *collection }

func (c *call) list(i int) list { return list{c.open(c.key(i), encoding.List)} }

func (c *call) end(i int) side { return side(c.either(i, "right", "left")) }

// growReply makes room for values at once. A long reply would be copied many times as it grows.
func (c *call) growReply(values [][]byte) {
	const framing = len("$1048576\r\n\r\n")
	n := 0
	for _, value := range values {
		n += len(value) + framing
	}
	c.w.Buf = slices.Grow(c.w.Buf, n)
}

func (c *call) replyValues(values [][]byte) {
	c.growReply(values)
	c.w.Array(len(values))
	for _, value := range values {
		c.w.Bulk(value)
	}
}

func (l list) at(i int64) string { return encoding.AtIndex(l.First + i) }

// slice returns n elements.
func (l list) slice(first, n int64) (values [][]byte) {
	if n == 1 { // unlike a scan, a read is allowed with the deletes of a node that is full
		if value := l.c.get(l.elementKey(l.at(first))); value != nil {
			return [][]byte{value}
		}
	}
	add := func(_ int64, value []byte) bool {
		l.c.load(len(value))
		values = append(values, value)
		return true
	}
	rest := ranks{first, n}
	if n <= maxByIndex {
		rest = l.byIndex(rest, front, add)
	}
	if rest.n > 0 {
		for _, value := range l.scan(l.at(rest.first), l.at(rest.first+rest.n), false, rest.n) {
			add(0, value)
		}
	}
	if int64(len(values)) != n {
		fail(errDamaged)
	}
	return values
}

// search returns the positions of up to n elements with a value. It looks at up to limit elements
// from one end.
func (l list) search(value []byte, end side, n, limit int64) (positions []int64) {
	add := func(position int64) (more bool) {
		l.c.load(0)
		positions = append(positions, position)
		return int64(len(positions)) != n
	}
	rest := ranks{0, min(limit, l.Count)}
	if end == back {
		rest.first = l.Count - rest.n
	}
	rest = l.byIndex(rest, end, func(position int64, v []byte) bool { return !bytes.Equal(v, value) || add(position) })
	if rest.n <= 0 {
		return positions
	}
	for suffix := range l.suffixesWith(value, l.rangeOf(l.at(rest.first), l.at(rest.first+rest.n), end == back, n)) {
		if !add(encoding.ParseIndex(suffix) - l.First) {
			break
		}
	}
	return positions
}

func (l list) push(end side, values ...[]byte) {
	for _, value := range values {
		if end == back {
			l.put(l.at(l.Count), value)
		} else {
			l.First--
			l.put(l.at(0), value)
		}
		l.Count++
	}
}

// drop deletes n elements at one end.
func (l list) drop(end side, n int64) {
	for range n {
		l.Count--
		if end == back {
			l.delete(l.at(l.Count))
		} else {
			l.delete(l.at(0))
			l.First++
		}
	}
}

// peek returns n elements at one end, the outermost first.
func (l list) peek(end side, n int64) [][]byte {
	if end == front {
		return l.slice(0, n)
	}
	values := l.slice(l.Count-n, n)
	slices.Reverse(values)
	return values
}

// pop removes up to n elements at one end, and saves the list.
func (l list) pop(end side, n int64) [][]byte {
	n = min(n, l.Count)
	values := l.peek(end, n)
	if end == front {
		l.keep(n, l.Count-n)
	} else {
		l.keep(0, l.Count-n)
	}
	return values
}

// keep removes all but n elements, and saves the list. If few of many remain and the list cannot be
// cut, it copies those to a new generation and leaves the rest to the clean-up.
func (l list) keep(first, n int64) {
	if n == 0 && l.Count > maxDropped || l.Count-n > max(n, basicWrites/4) && !l.canCut() {
		rest := list{l.c.replace(l.key, encoding.List)}
		rest.expiry = l.expiry
		rest.push(back, l.slice(first, n)...)
		rest.save()
		return
	}
	l.cut(front, first)
	l.cut(back, l.Count-n)
	l.save()
}

// splice replaces n elements by others, and saves the list. It moves the shorter side.
func (l list) splice(first, n int64, values [][]byte) {
	growth, behind := int64(len(values))-n, l.Count-first-n
	if first < behind {
		values, first = append(l.slice(0, first), values...), 0
		l.drop(front, -growth)
		l.First -= max(growth, 0)
	} else {
		values = append(values, l.slice(first+n, behind)...)
		l.drop(back, -growth)
	}
	l.Count += max(growth, 0)
	for i, value := range values {
		l.put(l.at(first+int64(i)), value)
	}
	l.save()
}

func push(c *call, end side) {
	l := c.list(1)
	l.push(end, c.args[2:]...)
	l.save()
	c.w.Int(l.Count)
}

func pushExisting(c *call, end side) {
	if c.get(c.key(1)) == nil {
		c.w.Int(0)
	} else {
		push(c, end)
	}
}

func pop(c *call, end side) {
	switch len(c.args) {
	case 2:
		if l := c.list(1); l.stored {
			c.w.Bulk(l.pop(end, 1)[0])
		} else {
			c.w.Null()
		}
	case 3:
		if n, l := c.atLeast(2, 0, errNegative), c.list(1); l.stored {
			c.replyValues(l.pop(end, n))
		} else {
			c.w.NullArray()
		}
	default:
		fail(ArityError(c.name))
	}
}

func bpop(c *call, end side) {
	if o := c.blockingPop(encoding.List, 2); o != nil {
		c.w.Bulk(list{o}.pop(end, 1)[0])
	}
}

func lmpop(c *call, blocking bool) {
	if o, end, n := c.multiPop(encoding.List, blocking, "left", "right"); o != nil {
		c.replyValues(list{o}.pop(end, n))
	}
}

func move(c *call, fromEnd, toEnd side, timeout time.Duration) {
	keys := c.keys(1, 3)
	c.getAll(keys...)
	from := list{c.firstOf(keys[:1], encoding.List, timeout)}
	if from.collection == nil {
		c.w.Null()
		return
	}
	value := from.peek(fromEnd, 1)[0]
	from.drop(fromEnd, 1)
	to := from
	if keys[0] != keys[1] {
		from.save()
		to = c.list(2)
	}
	to.push(toEnd, value)
	to.save()
	c.w.Bulk(value)
}

// position converts an index that may count from the end.
func (l list) position(i int64) (_ int64, ok bool) {
	if i < 0 {
		i += l.Count
	}
	return i, 0 <= i && i < l.Count
}

func lindex(c *call) {
	if l := c.list(1); l.stored {
		if i, ok := l.position(c.int(2)); ok {
			c.w.Bulk(l.slice(i, 1)[0])
			return
		}
	}
	c.w.Null()
}

func lset(c *call) {
	l := c.list(1)
	if !l.stored {
		fail(errNoSuchKey)
	}
	i, ok := l.position(c.int(2))
	if !ok {
		fail("ERR index out of range")
	}
	l.put(l.at(i), c.args[3])
	l.save()
	c.w.OK()
}

func lrange(c *call) {
	start, stop, l := c.int(2), c.int(3), c.list(1)
	c.replyValues(l.slice(span(start, stop, l.Count)))
}

func ltrim(c *call) {
	start, stop, l := c.int(2), c.int(3), c.list(1)
	l.keep(span(start, stop, l.Count))
	c.w.OK()
}

func lpos(c *call) {
	rank, n, limit, counted := int64(1), int64(1), int64(0), false
	for i := 3; i < len(c.args); i += 2 {
		switch c.word(i) {
		case "rank":
			if rank = c.negatable(i + 1); rank == 0 {
				fail("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list")
			}
		case "count":
			n, counted = cmp.Or(c.atLeast(i+1, 0, "ERR COUNT can't be negative"), math.MaxInt64), true
		case "maxlen":
			limit = c.atLeast(i+1, 0, "ERR MAXLEN can't be negative")
		default:
			fail(errSyntax)
		}
	}
	l := c.list(1)
	skip := min(max(rank, -rank)-1, l.Count)
	positions := l.search(c.args[2], rank < 0, skip+min(n, l.Count), cmp.Or(limit, l.Count))
	positions = positions[min(skip, int64(len(positions))):]
	if counted {
		c.w.Array(len(positions))
	} else if len(positions) == 0 {
		c.w.Null()
	}
	for _, i := range positions {
		c.w.Int(i)
	}
}

func linsert(c *call) {
	behind, l := c.either(2, "after", "before"), c.list(1)
	switch positions := l.search(c.args[3], front, 1, l.Count); {
	case len(positions) > 0:
		if behind {
			positions[0]++
		}
		l.splice(positions[0], 0, [][]byte{c.args[4]})
		c.w.Int(l.Count)
	case l.stored:
		c.w.Int(-1)
	default:
		c.w.Int(0)
	}
}

func lrem(c *call) {
	n, l, value := c.int(2), c.list(1), c.args[3]
	positions := l.search(value, n < 0, cmp.Or(max(n, -n), l.Count), l.Count)
	if len(positions) > 0 {
		first, n := span(slices.Min(positions), slices.Max(positions), l.Count)
		var others [][]byte
		if n > int64(len(positions)) {
			others = slices.DeleteFunc(l.slice(first, n), func(v []byte) bool { return bytes.Equal(v, value) })
		}
		l.splice(first, n, others)
	}
	c.w.Int(int64(len(positions)))
}
