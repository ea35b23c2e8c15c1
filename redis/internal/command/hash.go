package command

import (
	"strconv"

	"github.com/anodekv/anode/redis/internal/encoding"
)

var hashCommands = []*Command{
	{"hset", -4, Write, oneKey, func(c *call) { c.w.Int(setFields(c)) }},
	{"hmset", -4, Write, oneKey, func(c *call) { setFields(c); c.w.OK() }},
	{"hsetnx", 4, Write, oneKey, hsetnx},
	{"hget", 3, 0, oneKey, func(c *call) { c.w.BulkOrNull(c.field(c.hash())) }},
	{"hmget", -3, 0, oneKey, hmget},
	{"hgetall", 2, 0, oneKey, hgetall},
	{"hkeys", 2, 0, oneKey, hkeys},
	{"hvals", 2, 0, oneKey, hvals},
	{"hexists", 3, 0, oneKey, func(c *call) { c.w.Bit(c.field(c.hash()) != nil) }},
	{"hstrlen", 3, 0, oneKey, func(c *call) { c.w.Int(int64(len(c.field(c.hash())))) }},
	{"hlen", 2, 0, oneKey, length(encoding.Hash)},
	{"hdel", -3, Write, oneKey, with(removeNamed, encoding.Hash)},
	{"hincrby", 4, Write, oneKey, hincrby},
	{"hincrbyfloat", 4, Write, oneKey, hincrbyfloat},
	{"hrandfield", -2, 0, oneKey, with(randomElements, encoding.Hash)},
	{"hscan", -3, 0, oneKey, with(scanElements, encoding.Hash)},
}

func (c *call) hash() *collection { return c.open(c.key(1), encoding.Hash) }

func (c *call) fields() []element { return sorted(encoding.Hash, c.hash().all()) }

// field returns the stored value of the field or member that argument 2 names, or nil.
func (c *call) field(o *collection) []byte { return o.values(string(c.args[2]))[0] }

// setField sets the field that argument 2 names, and saves the hash.
func (c *call) setField(o *collection, value []byte) {
	if name := string(c.args[2]); c.field(o) == nil {
		o.insert(element{name: name, value: value})
	} else {
		o.put(o.atName(name), value)
	}
	o.save()
}

func setFields(c *call) (added int64) {
	if len(c.args)%2 != 0 {
		fail(ArityError(c.name))
	}
	o, names := c.hash(), c.every(2, 2)
	found := o.find(names...)
	for i, name := range names {
		if _, ok := found[name]; ok {
			o.put(o.atName(name), c.args[3+2*i])
			continue
		}
		found[name] = element{}
		o.insert(element{name: name, value: c.args[3+2*i]})
		added++
	}
	o.save()
	return added
}

func hsetnx(c *call) {
	o := c.hash()
	absent := c.field(o) == nil
	if absent {
		c.setField(o, c.args[3])
	}
	c.w.Bit(absent)
}

func hmget(c *call) {
	c.w.Array(len(c.args) - 2)
	for _, value := range c.hash().values(c.every(2, 1)...) {
		c.w.BulkOrNull(value)
	}
}

func hgetall(c *call) {
	fields := c.fields()
	c.w.Map(len(fields))
	for _, f := range fields {
		c.w.BulkString(f.name)
		c.w.Bulk(f.value)
	}
}

func hkeys(c *call) {
	c.w.Strings(namesOf(sorted(encoding.Hash, c.openFor(encoding.Hash, false).all())))
}

func hvals(c *call) {
	fields := c.fields()
	c.w.Array(len(fields))
	for _, f := range fields {
		c.w.Bulk(f.value)
	}
}

func hincrby(c *call) {
	delta, o := c.int(3), c.hash()
	sum := addInt(c.field(o), delta, "ERR hash value is not an integer")
	c.setField(o, strconv.AppendInt(nil, sum, 10))
	c.w.Int(sum)
}

func hincrbyfloat(c *call) {
	delta := parseLong(c.args[3], errNotFloat)
	if delta.IsInf() {
		fail("ERR value is NaN or Infinity")
	}
	o := c.hash()
	sum := addLong(parseLong(c.field(o), "ERR hash value is not a float"), delta)
	c.setField(o, sum)
	c.w.Bulk(sum)
}
