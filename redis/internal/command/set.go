package command

import (
	"github.com/anodekv/anode/redis/internal/encoding"
)

var setCommands = []*Command{
	{"sadd", -3, Write, oneKey, func(c *call) { c.w.Int(c.set(1).addMembers(c.every(2, 1)...)) }},
	{"srem", -3, Write, oneKey, with(removeNamed, encoding.Set)},
	{"scard", 2, 0, oneKey, length(encoding.Set)},
	{"smembers", 2, 0, oneKey, func(c *call) { c.replySet(c.set(1).all()) }},
	{"sismember", 3, 0, oneKey, func(c *call) { c.w.Bit(c.field(c.set(1)) != nil) }},
	{"smismember", -3, 0, oneKey, smismember},
	{"smove", 4, Write, twoKeys, smove},
	{"spop", -2, Write, oneKey, spop},
	{"srandmember", -2, 0, oneKey, with(randomElements, encoding.Set)},
	{"sscan", -3, 0, oneKey, with(scanElements, encoding.Set)},
	{"sunion", -2, 0, allKeys, with(combineSets, union)},
	{"sinter", -2, 0, allKeys, with(combineSets, intersection)},
	{"sdiff", -2, 0, allKeys, with(combineSets, difference)},
	{"sunionstore", -3, Write, allKeys, with(storeSets, union)},
	{"sinterstore", -3, Write, allKeys, with(storeSets, intersection)},
	{"sdiffstore", -3, Write, allKeys, with(storeSets, difference)},
	{"sintercard", -3, 0, countedKeys, sintercard},
}

func (c *call) set(i int) *collection { return c.open(c.key(i), encoding.Set) }

func (c *call) replySet(members []element) {
	c.w.Set(len(members))
	for _, m := range sorted(encoding.Set, members) {
		c.w.BulkString(m.name)
	}
}

// addMembers adds members to a set and saves it.
func (o *collection) addMembers(names ...string) (added int64) {
	found := o.find(names...)
	for _, name := range names {
		if _, ok := found[name]; !ok {
			found[name] = element{}
			o.insert(element{name: name})
			added++
		}
	}
	o.save()
	return added
}

func smismember(c *call) {
	c.w.Array(len(c.args) - 2)
	for _, value := range c.set(1).values(c.every(2, 1)...) {
		c.w.Bit(value != nil)
	}
}

func smove(c *call) {
	if c.getAll(c.key(1), c.key(2))[0] == nil {
		c.w.Int(0)
		return
	}
	from, to, name := c.set(1), c.set(2), string(c.args[3])
	member, ok := from.find(name)[name]
	if ok && from.key != to.key {
		from.remove(member)
		from.save()
		to.addMembers(name)
	}
	c.w.Bit(ok)
}

func spop(c *call) {
	c.atMost(3)
	n, reply := int64(1), c.replyFirst
	if len(c.args) == 3 {
		n, reply = c.atLeast(2, 0, errNegative), c.replySet
	}
	o := c.set(1)
	members := o.sample(n)
	o.removeAll(members)
	reply(members)
}

func combineSets(c *call, op operation) {
	c.replySet(op(c.operands(1, len(c.args), encoding.Set), sum))
}

func storeSets(c *call, op operation) {
	c.storeAll(c.key(1), encoding.Set, op(c.operands(2, len(c.args), encoding.Set), sum))
}

func sintercard(c *call) {
	n := c.atLeast(1, 1, errNumKeys)
	if n > int64(len(c.args)-2) {
		fail("ERR Number of keys can't be greater than number of args")
	}
	end := 2 + int(n)
	limit := c.countLimit(end)
	c.w.Int(min(limit, int64(len(intersection(c.operands(2, end, encoding.Set), sum)))))
}
