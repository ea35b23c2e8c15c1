package command

import (
	"math"
	"slices"
	"time"

	"github.com/anodekv/anode/redis/internal/encoding"
)

var keyCommands = []*Command{
	{"del", -2, Write, allKeys, del},
	{"unlink", -2, Write, allKeys, del},
	{"exists", -2, 0, allKeys, exists},
	{"touch", -2, 0, allKeys, exists},
	{"type", 2, 0, oneKey, func(c *call) { c.w.Status(c.typeOf(c.key(1)).String()) }},
	{"rename", 3, Write, twoKeys, func(c *call) { rename(c, true); c.w.OK() }},
	{"renamenx", 3, Write, twoKeys, func(c *call) { c.w.Bit(rename(c, false)) }},
	{"move", 3, Write, oneKey, moveKey},
	{"copy", -3, Write, twoKeys, copyKey},
	{"sort", -2, Write, oneKey, sortKey},
	{"sort_ro", -2, 0, oneKey, sortKey},
	{"object", -2, 0, subcommandKey, object},
	{"memory", -2, 0, subcommandKey, memory},
	{"scan", -2, Alone, noKeys, scan},
	{"keys", 2, Alone, noKeys, listKeys},
	{"randomkey", 1, Alone, noKeys, randomkey},
	{"dbsize", 1, Alone, noKeys, dbsize},
	{"flushdb", -1, Write | Alone, noKeys, flush},
	{"flushall", -1, Write | Alone, noKeys, flush},
}

func (c *call) typeOf(key string) encoding.Type {
	if value := c.get(key); value != nil {
		return encoding.TypeOf(value)
	}
	return encoding.None
}

// deleteExisting deletes keys, and returns how many existed. It does not write the others, because
// WATCH would take that for a change.
func (c *call) deleteExisting(keys ...string) int64 {
	found := c.exist(keys...)
	for i, key := range keys {
		if found[i] {
			c.delete(key)
		}
	}
	return existing(found)
}

func existing(found []bool) (n int64) {
	for _, exists := range found {
		if exists {
			n++
		}
	}
	return n
}

func del(c *call) {
	keys := c.keys(1, len(c.args))
	slices.Sort(keys)
	c.w.Int(c.deleteExisting(slices.Compact(keys)...))
}

func exists(c *call) { c.w.Int(existing(c.exist(c.keys(1, len(c.args))...))) }

// moved returns the expiry of the command's key as another key must get it. Shards report a time to
// live as a time of day, and as that it would not follow a step of the clocks. Redis clients name
// times of day in whole milliseconds. A time to live ends at any nanosecond, so only one in a
// million is taken for a time of day.
func (c *call) moved(e expiry) expiry {
	if e.ttl > 0 || e.at.Nanosecond()%int(time.Millisecond) == 0 || e.at.UnixNano() == math.MaxInt64 {
		return e
	}
	return expiry{ttl: max(e.at.Sub(c.now()), 1)}
}

func rename(c *call, replace bool) (renamed bool) {
	from, to := c.key(1), c.key(2)
	values := c.getAll(from, to)
	switch {
	case values[0] == nil:
		fail(errNoSuchKey)
	case from == to, values[1] != nil && !replace:
		return false
	}
	c.transfer(from, to, values[0])
	return true
}

// transfer moves a value to another key. Of a collection it moves only the root. The elements keep
// their keys and their shard.
func (c *call) transfer(from, to string, value []byte) {
	c.put(to, value, c.moved(c.expiryOf(from)))
	c.delete(from)
	if root, ok := encoding.DecodeRoot(value); ok {
		c.requireOwner(from, root.ID)
		c.put(root.Owner(), []byte(to), expiry{})
	}
}

func copyKey(c *call) {
	db, replace := c.db, false
	for i := 3; i < len(c.args); i++ {
		if c.either(i, "replace", "db") {
			replace = true
		} else {
			i++
			db = c.target(i)
		}
	}
	from, to := c.key(1), keyIn(db, c.args[2])
	if from == to {
		fail(errSameKey)
	}
	values := c.getAll(from, to)
	ok := values[0] != nil && (replace || values[1] == nil)
	switch t := encoding.TypeOf(values[0]); {
	case !ok:
	case t == encoding.String:
		c.put(to, values[0], c.moved(c.expiryOf(from)))
	case t == encoding.Stream:
		c.copyStream(from, to)
	default:
		source, target := c.open(from, t), c.replace(to, t)
		target.expiry = c.moved(source.expiry)
		target.copyOf(source)
		target.save()
	}
	c.w.Bit(ok)
}

// copyOf fills a new collection with the elements of another.
func (o *collection) copyOf(source *collection) {
	if o.Type != encoding.List && (source.Stubs || len(o.Tag) > len(source.Tag)) { // other names may need stubs
		for _, e := range source.all() {
			o.insert(e)
		}
		return
	}
	o.Count, o.First, o.Index = source.Count, source.First, source.Index
	start, end := "", "\xff"
	if o.Type == encoding.List { // without what was cut off
		start, end = list{source}.at(0), list{source}.at(source.Count)
	}
	for suffix, value := range source.scan(start, end, false, 0) {
		o.c.load(len(value))
		o.put(suffix, value)
	}
}
