package command

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// resumedCount is the COUNT of a read that has waited and names none.
const resumedCount = 1000

// streamKeys finds the keys of XREAD and XREADGROUP, and whether there is the option BLOCK.
func streamKeys(args [][]byte) (first, n int, blocks bool) {
	for i := 1; i < len(args); i++ {
		switch is := func(word string) bool { return bytes.EqualFold(args[i], []byte(word)) }; {
		case is("streams") && (len(args)-i)%2 == 1:
			return i + 1, (len(args) - i) / 2, blocks
		case is("block"):
			i, blocks = i+1, true
		case is("count"):
			i++
		case is("group"):
			i += 2
		case !is("noack"):
			return 0, 0, blocks
		}
	}
	return 0, 0, blocks
}

// Blocks reports whether the command may return a [Wait] with these arguments.
func (c *Command) Blocks(args [][]byte) bool {
	if c.Streams {
		_, _, blocks := streamKeys(args)
		return blocks
	}
	return c.Flags&Blocking != 0
}

// readOptions are the options of XREAD and XREADGROUP.
type readOptions struct {
	timeout         time.Duration
	count           int64 // 0 is no limit
	group, consumer string
	grouped, noAck  bool
	first, n        int // of the keys. Their IDs follow them.
}

func (c *call) readOptions() readOptions {
	o := readOptions{timeout: noWait}
	for i := 1; o.first == 0; i++ {
		switch word, more := c.word(i), len(c.args)-i-1; {
		case word == "block" && more > 0:
			i++
			ms := c.atLeast(i, math.MinInt64, "ERR timeout is not an integer or out of range")
			if o.timeout = milliseconds(ms); ms < 0 {
				fail("ERR timeout is negative")
			}
		case word == "count" && more > 0:
			i++
			o.count = max(c.int(i), 0)
		case word == "streams" && more%2 == 1:
			fail("ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.")
		case word == "streams" && more > 0:
			o.first, o.n = i+1, more/2
		case word != "noack" && (word != "group" || more < 2):
			fail(errSyntax)
		case c.name == "xread":
			failf("ERR The %s option is only supported by XREADGROUP. You called XREAD instead.", bytes.ToUpper(c.args[i]))
		case word == "noack":
			o.noAck = true
		default:
			o.grouped, o.group, o.consumer = true, string(c.args[i+1]), string(c.args[i+2])
			i += 2
		}
	}
	if c.name == "xreadgroup" && !o.grouped {
		fail("ERR Missing GROUP option for XREADGROUP")
	}
	if c.resumed {
		o.count = cmp.Or(o.count, resumedCount)
	}
	return o
}

// source is one of the streams of XREAD or XREADGROUP.
type source struct {
	s       *stream
	g       *group   // nil for XREAD
	after   streamID // for a group, maxID means its new entries
	entries []entry
}

// sources opens the streams. If a key is named twice, both sources share its group.
func (c *call) sources(o *readOptions) []source {
	keys := c.keys(o.first, o.first+o.n)
	sources, groups := make([]source, o.n), make(map[string]*group)
	for i, value := range c.getAll(keys...) {
		src, key := &sources[i], keys[i]
		switch {
		case !c.resumed || encoding.TypeOf(value) == encoding.Stream:
			src.s = c.stream(key)
		case o.grouped:
			fail("UNBLOCKED the stream key no longer exists")
		default:
			src.s = asStream(c.create(key, encoding.Stream))
		}
		if o.grouped && groups[key] == nil {
			groups[key] = src.s.group(o.group)
		}
		switch src.g = groups[key]; {
		case src.g != nil || !o.grouped:
		case c.resumed:
			fail("NOGROUP the consumer group this client was blocked on no longer exists")
		default:
			fail(noKeyOrGroup(key, o.group) + " in XREADGROUP with GROUP option")
		}
		src.after = src.parseAfter(string(c.args[o.first+o.n+i]))
	}
	return sources
}

func (src *source) parseAfter(text string) streamID {
	switch {
	case text == "$" && src.g != nil:
		fail("ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
			"specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.")
	case text == ">" && src.g == nil:
		fail("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
	case text == "$":
		return src.s.Last
	case text == ">":
		return maxID
	}
	return mustParseID(text, 0)
}

// xread is XREAD and XREADGROUP.
func xread(c *call) {
	o := c.readOptions()
	sources := c.sources(&o)
	var ready []source
	for _, src := range sources {
		history := src.g != nil && src.after != maxID
		switch {
		case src.g == nil:
			src.entries = src.s.after(src.after, o.count)
		case history:
			src.entries = src.g.deliverAgain(o.consumer, src.after.Next(), o.count)
		default:
			src.entries = src.g.deliverNew(o.consumer, o.count, o.noAck)
		}
		if history || len(src.entries) > 0 {
			ready = append(ready, src)
		}
	}
	if len(ready) > 0 {
		c.replySources(ready)
		return
	}
	if c.w.NullArray(); o.timeout == noWait {
		return
	}
	if c.wait = (&Wait{Timeout: o.timeout}); !c.resumed && !o.grouped {
		c.wait.Args = slices.Clone(c.args) // "$" means the last ID of this moment
		for i, src := range sources {
			c.wait.Args[o.first+o.n+i] = []byte(src.after.String())
		}
	}
}

func (c *call) replySources(sources []source) {
	if c.w.RESP3 {
		c.w.Map(len(sources))
	} else {
		c.w.Array(len(sources))
	}
	for _, src := range sources {
		if src.g != nil {
			src.g.save()
		}
		if !c.w.RESP3 {
			c.w.Array(2)
		}
		c.w.BulkString(nameOf(src.s.key))
		c.replyEntries(src.entries)
	}
}

// deliverNew gives a consumer up to limit entries that the group has not had.
func (g *group) deliverNew(consumer string, limit int64, noAck bool) []entry {
	entries := g.s.after(g.Delivered, limit)
	if len(entries) == 0 {
		return nil
	}
	now := g.s.now()
	g.touch(consumer, now)
	if !noAck && !g.Highest.Less(entries[0].id) { // the group was set back, so some may be pending
		g.remember(g.deliveries(g.Deliveries(), entries[0].id, entries[len(entries)-1].id, 0))
	}
	for _, e := range entries {
		if g.Read != unknown && !g.s.hasGapFrom(g.Delivered.Next()) {
			g.Read++
		} else if g.s.Added != 0 {
			g.Read = g.s.addedUpTo(e.id)
		}
		if g.Delivered = e.id; !noAck {
			g.assign(e.id, encoding.Delivery{Time: now, Count: 1, Consumer: consumer})
		}
	}
	return entries
}

// deliverAgain gives a consumer up to limit of its pending entries, from first on.
func (g *group) deliverAgain(consumer string, first streamID, limit int64) (entries []entry) {
	now := g.s.now()
	if g.touch(consumer, now).Pending == 0 {
		return nil
	}
	g.remember(g.deliveries(g.DeliveriesTo(consumer), first, maxID, limit))
	var ids []streamID
	for id, d := range g.pending { // it also has what this command has delivered
		if g.s.c.load(0); d != nil && d.Consumer == consumer && !id.Less(first) {
			ids = append(ids, id)
		}
	}
	if slices.SortFunc(ids, streamID.Compare); limit > 0 && int64(len(ids)) > limit {
		ids = ids[:limit]
	}
	values := g.s.lookUp(ids)
	for _, id := range ids {
		if entries = append(entries, entry{id, values[id]}); values[id] != nil {
			g.assign(id, encoding.Delivery{Time: now, Count: g.pending[id].Count + 1, Consumer: consumer})
		}
	}
	return entries
}
