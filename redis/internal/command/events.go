package command

import (
	"cmp"
	"slices"
	"strings"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// EventClass is a set of classes of keyspace events.
type EventClass uint16

// The classes that commands and expiry can cause.
const (
	GenericEvents EventClass = 1 << iota
	StringEvents
	ListEvents
	SetEvents
	HashEvents
	SortedSetEvents
	ExpiredEvents
	StreamEvents
	NewKeyEvents
)

// Event is a keyspace event.
type Event struct {
	Class EventClass
	Name  string
	Key   string // in its stored form
}

// event reports a keyspace event of a stored key. It counts only if the command succeeds and its
// transaction commits. The events "new" and "del" follow from the writes, and need no call.
func (c *call) event(class EventClass, name, key string) {
	if c.effects != nil && c.effects.Classes != 0 {
		c.events = append(c.events, Event{class, name, key})
	}
}

// reporter reports the events of a command. It gets the last write of each Redis key.
type reporter func(c *call, changes []*write)

// reporters has the commands whose events follow from their arguments and writes. The others call
// [call.event] themselves.
var reporters = func() map[string]reporter {
	all := map[string]reporter{}
	for names, r := range map[string]reporter{
		"del unlink":                        reportDel,
		"expire pexpire expireat pexpireat": ifKept(GenericEvents, "expire"),
		"persist":                           each(GenericEvents, ""),
		"rename renamenx":                   reportRename,
		"copy":                              each(GenericEvents, "copy_to"),
		"sort":                              ifKept(ListEvents, "sortstore"),

		"set setex psetex":            reportSet,
		"setnx getset bitop":          ifKept(StringEvents, "set"),
		"mset msetnx":                 reportPairs,
		"getex":                       reportGetex,
		"append setrange incrbyfloat": each(StringEvents, ""),
		"incr decr incrby decrby":     each(StringEvents, "incrby"),
		"setbit bitfield":             each(StringEvents, "setbit"),

		"hset hmset hsetnx":         each(HashEvents, "hset"),
		"hdel hincrby hincrbyfloat": each(HashEvents, ""),

		"sadd srem spop":                     each(SetEvents, ""),
		"smove":                              reportSmove,
		"sunionstore sinterstore sdiffstore": ifKept(SetEvents, ""),

		"lpush lpushx":                      each(ListEvents, "lpush"),
		"rpush rpushx":                      each(ListEvents, "rpush"),
		"lpop blpop":                        each(ListEvents, "lpop"),
		"rpop brpop":                        each(ListEvents, "rpop"),
		"lset linsert lrem":                 each(ListEvents, ""),
		"ltrim":                             reportLtrim,
		"lmove blmove rpoplpush brpoplpush": reportLmove,
		"lmpop blmpop zmpop bzmpop":         reportMultiPop,

		"zadd":             reportZadd,
		"zincrby":          each(SortedSetEvents, "zincr"),
		"zpopmin bzpopmin": each(SortedSetEvents, "zpopmin"),
		"zpopmax bzpopmax": each(SortedSetEvents, "zpopmax"),
		"zrem zremrangebyrank zremrangebyscore zremrangebylex": each(SortedSetEvents, ""),
		"zunionstore zinterstore zdiffstore zrangestore":       ifKept(SortedSetEvents, ""),
	} {
		for name := range strings.FieldsSeq(names) {
			all[name] = r
		}
	}
	return all
}()

// each reports an event for each changed key. An empty name stands for that of the command.
func each(class EventClass, name string) reporter {
	return func(c *call, changes []*write) {
		for _, w := range changes {
			c.event(class, cmp.Or(name, c.name), w.key)
		}
	}
}

// ifKept is [each] for commands whose only event is "del" if they delete their key.
func ifKept(class EventClass, name string) reporter {
	report := each(class, name)
	return func(c *call, changes []*write) {
		if len(changes) > 0 && !changes[0].delete {
			report(c, changes)
		}
	}
}

// reportDel keeps the order of the arguments.
func reportDel(c *call, changes []*write) {
	deleted := map[string]bool{}
	for _, w := range changes {
		deleted[w.key] = true
	}
	for _, key := range c.keys(1, len(c.args)) {
		if deleted[key] {
			c.event(GenericEvents, "del", key)
			delete(deleted, key)
		}
	}
}

func reportRename(c *call, changes []*write) {
	if len(changes) > 0 {
		c.event(GenericEvents, "rename_from", c.key(1))
		c.event(GenericEvents, "rename_to", c.key(2))
	}
}

func reportSet(c *call, changes []*write) {
	for _, w := range changes {
		c.event(StringEvents, "set", w.key)
		if c.name != "set" || c.setOptions(3).timeArg > 0 {
			c.event(GenericEvents, "expire", w.key)
		}
		if w.delete {
			c.event(ExpiredEvents, "expired", w.key)
		}
	}
}

func reportPairs(c *call, changes []*write) {
	for i := 1; i < len(c.args) && len(changes) > 0; i += 2 {
		c.event(StringEvents, "set", c.key(i))
	}
}

func reportGetex(c *call, changes []*write) {
	if c.setOptions(2).timeArg > 0 {
		ifKept(GenericEvents, "expire")(c, changes)
	} else {
		each(GenericEvents, "persist")(c, changes)
	}
}

func reportSmove(c *call, changes []*write) {
	if len(changes) > 0 {
		c.event(SetEvents, "srem", c.key(1))
	}
	if len(changes) > 1 {
		c.event(SetEvents, "sadd", c.key(2))
	}
}

// reportLtrim reports the event even if no element was removed, as Redis does.
func reportLtrim(c *call, _ []*write) {
	if key := c.key(1); c.get(key) != nil {
		c.event(ListEvents, "ltrim", key)
	}
}

func reportLmove(c *call, changes []*write) {
	if len(changes) == 0 {
		return
	}
	from, to := "r", "l"
	if strings.HasSuffix(c.name, "move") {
		from, to = c.word(3)[:1], c.word(4)[:1]
	}
	c.event(ListEvents, to+"push", c.key(2))
	c.event(ListEvents, from+"pop", c.key(1))
}

func reportMultiPop(c *call, changes []*write) {
	counted := 1
	if c.name[0] == 'b' {
		counted++
	}
	if end := c.word(counted + 1 + int(c.int(counted))); strings.HasSuffix(c.name, "zmpop") {
		each(SortedSetEvents, "zpop"+end)(c, changes)
	} else {
		each(ListEvents, end[:1]+"pop")(c, changes)
	}
}

func reportZadd(c *call, changes []*write) {
	i := 2
	for slices.Contains([]string{"nx", "xx", "gt", "lt", "ch"}, c.word(i)) {
		i++
	}
	if c.word(i) == "incr" {
		each(SortedSetEvents, "zincr")(c, changes)
	} else {
		each(SortedSetEvents, "zadd")(c, changes)
	}
}

// changes returns the last write of each Redis key, in the order of the first ones.
func (c *call) changes() (changes []*write) {
	index := map[string]int{}
	for i := range c.writes {
		w := &c.writes[i]
		if at, seen := index[w.key]; seen {
			changes[at] = w
		} else if _, ok := encoding.Name(w.key); ok {
			index[w.key], changes = len(changes), append(changes, w)
		}
	}
	return changes
}

// completeEvents gives a command that has succeeded all its events. The transaction must not have
// its writes yet.
func (c *call) completeEvents() {
	if c.effects == nil || c.effects.Classes == 0 || c.flushes() {
		return
	}
	changes := c.changes()
	if report := reporters[c.name]; report != nil {
		report(c, changes)
	}
	last := map[string]int{}
	for i, e := range c.events {
		last[e.Key] = i
	}
	deleted := map[string]bool{}
	for _, w := range changes {
		if _, reported := last[w.key]; w.delete && !reported {
			c.event(GenericEvents, "del", w.key)
		} else if w.delete {
			deleted[w.key] = true
		}
	}
	own, created := c.events, c.created(changes)
	c.events = nil
	for i, e := range own {
		moves := strings.HasSuffix(e.Name, "_from") && i+1 < len(own)
		first := e.Key
		if moves { // the target exists before the source goes
			first = own[i+1].Key
		}
		if created[first] {
			c.event(NewKeyEvents, "new", first)
			delete(created, first)
		}
		c.events = append(c.events, e)
		if deleted[e.Key] && last[e.Key] == i && !moves && e.Name != "del" && e.Name != "expired" {
			c.event(GenericEvents, "del", e.Key)
		}
	}
}

// created returns the keys that get the event "new". That takes a read, even for a plain SET.
func (c *call) created(changes []*write) map[string]bool {
	if c.effects.Classes&NewKeyEvents == 0 {
		return nil
	}
	var keys []string
	for _, w := range changes {
		if !w.delete || c.name == "set" {
			keys = append(keys, w.key)
		}
	}
	created := map[string]bool{}
	for i, value := range c.getAll(keys...) {
		created[keys[i]] = value == nil || c.name == "rename" || c.name == "copy" // these delete their target first
	}
	return created
}
