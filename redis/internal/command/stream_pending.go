package command

import (
	"math"
	"slices"
	"strconv"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// claimAttempts is how many deliveries XAUTOCLAIM looks at for each one that it may claim.
const claimAttempts = 10

func xack(c *call) {
	var n int64
	if g := c.stream(c.key(1)).group(string(c.args[2])); g != nil {
		ids := c.ids(3)
		g.fetch(ids)
		for _, id := range ids {
			if g.acknowledge(id) {
				n++
			}
		}
		g.save()
	}
	c.w.Int(n)
}

func xpending(c *call) {
	if len(c.args) == 3 {
		c.existingGroup().replySummary()
		return
	}
	c.arg(5)
	c.atMost(9)
	i, minIdle := 3, int64(0)
	if c.word(i) == "idle" {
		i, minIdle = 5, c.int(4)
	}
	n, first, last, g := c.int(i+2), c.firstID(i), c.lastID(i+1), c.existingGroup()
	prefix, limit := g.Deliveries(), n
	if i+3 < len(c.args) {
		prefix = g.DeliveriesTo(string(c.args[i+3]))
	}
	if minIdle > 0 {
		limit = 0
	}
	now := g.s.now()
	ids := g.remember(func(yield func(streamID, encoding.Delivery) bool) {
		if n <= 0 {
			return
		}
		for id, d := range g.deliveries(prefix, first, last, limit) {
			if idleSince(d.Time, now) >= minIdle && (!yield(id, d) || int64(len(g.pending)) == n) {
				return
			}
		}
	})
	c.w.Array(len(ids))
	for _, id := range ids {
		d := g.pending[id]
		c.w.Array(4)
		c.replyID(id)
		c.w.BulkString(d.Consumer)
		c.w.Int(idleSince(d.Time, now))
		c.w.Int(d.Count)
	}
}

func idleSince(then, now int64) int64 { return max(now-then, 0) }

func (g *group) replySummary() {
	c := g.s.c
	c.w.Array(4)
	if c.w.Int(g.Pending); g.Pending == 0 {
		c.w.Null()
		c.w.Null()
		c.w.NullArray()
		return
	}
	start, end := g.Names()
	g.s.prefetch(append(g.s.ends(g.Deliveries(), minID, g.Highest), g.s.rangeOf(start, end, false, g.Consumers))...)
	for _, from := range []side{front, back} {
		found := false
		for id := range g.s.byID(g.Deliveries(), minID, g.Highest, from, 1) {
			c.replyID(id)
			found = true
		}
		if !found {
			fail(errDamaged)
		}
	}
	members := slices.DeleteFunc(g.members(), func(m namedConsumer) bool { return m.Pending == 0 })
	c.w.Array(len(members))
	for _, m := range members {
		c.w.Strings([]string{m.name, strconv.FormatInt(m.Pending, 10)})
	}
}

// claim is one XCLAIM or XAUTOCLAIM.
type claim struct {
	g              *group
	consumer       string
	minIdle        int64
	now, time      int64 // time is that of the new deliveries
	count          int64 // of the new deliveries. If it is negative, they count on.
	force, onlyIDs bool
	claimed        []entry
}

func (c *call) minIdle(command string) int64 {
	return c.atLeast(4, math.MinInt64, "ERR Invalid min-idle-time argument for "+command)
}

// isDue reports whether an entry is pending for long enough.
func (cl *claim) isDue(id streamID) bool {
	d := cl.g.pending[id]
	return d != nil && idleSince(d.Time, cl.now) >= cl.minIdle
}

// take gives an entry to the consumer.
func (cl *claim) take(e entry) {
	d := encoding.Delivery{Time: cl.time, Count: 1, Consumer: cl.consumer}
	if old := cl.g.pending[e.id]; old != nil {
		d.Count = old.Count
	}
	if cl.count >= 0 {
		d.Count = cl.count
	} else if !cl.onlyIDs {
		d.Count++
	}
	cl.g.touch(cl.consumer, cl.now)
	cl.g.assign(e.id, d)
	cl.claimed = append(cl.claimed, e)
}

// finish saves the group, and replies with what was claimed.
func (cl *claim) finish() {
	c := cl.g.s.c
	if cl.g.save(); !cl.onlyIDs {
		c.replyEntries(cl.claimed)
		return
	}
	c.w.Array(len(cl.claimed))
	for _, e := range cl.claimed {
		c.replyID(e.id)
	}
}

func xclaim(c *call) {
	g := c.existingGroup()
	cl := claim{g: g, consumer: string(c.args[3]), minIdle: c.minIdle("XCLAIM"), now: g.s.now(), time: -1, count: -1}
	var ids []streamID
	for _, arg := range c.args[5:] {
		id, ok := parseID(string(arg), 0)
		if !ok {
			break
		}
		ids = append(ids, id)
	}
	cl.parseOptions(c, 5+len(ids))
	g.fetch(ids)
	values := g.s.lookUp(ids)
	for _, id := range ids {
		if values[id] == nil {
			g.acknowledge(id)
		} else if cl.isDue(id) || cl.force && g.pending[id] == nil {
			cl.take(entry{id, values[id]})
		}
	}
	cl.finish()
}

// parseOptions parses the options of XCLAIM, from argument i on.
func (cl *claim) parseOptions(c *call, i int) {
	number := func(option string) int64 {
		i++
		return c.atLeast(i, math.MinInt64, "ERR Invalid "+option+" option argument for XCLAIM")
	}
	var delivered streamID
	for ; i < len(c.args); i++ {
		switch word, more := c.word(i), i+1 < len(c.args); {
		case word == "force":
			cl.force = true
		case word == "justid":
			cl.onlyIDs = true
		case word == "idle" && more:
			cl.time = cl.now - number("IDLE")
		case word == "time" && more:
			cl.time = number("TIME")
		case word == "retrycount" && more:
			cl.count = number("RETRYCOUNT")
		case word == "lastid" && more:
			i++
			delivered = c.id(i)
		default:
			failf("ERR Unrecognized XCLAIM option '%s'", inC(string(c.args[i])))
		}
	}
	if cl.time < 0 || cl.time > cl.now {
		cl.time = cl.now
	}
	if cl.g.Delivered.Less(delivered) {
		cl.g.Delivered = delivered
	}
}

func xautoclaim(c *call) {
	const errCount = "ERR COUNT must be > 0"
	cl := claim{consumer: string(c.args[3]), minIdle: c.minIdle("XAUTOCLAIM"), count: -1}
	first, n := c.firstID(5), int64(100)
	for i := 6; i < len(c.args); i++ {
		if c.either(i, "justid", "count") {
			cl.onlyIDs = true
		} else if i, n = i+1, c.atLeast(i+1, 1, errCount); n > math.MaxInt64/16 {
			fail(errCount)
		}
	}
	g := c.existingGroup()
	cl.g, cl.now = g, g.s.now()
	cl.time = cl.now
	ids := g.remember(g.deliveries(g.Deliveries(), first, maxID, n*claimAttempts+1))
	seen, gone := cl.takeDue(ids[:min(int64(len(ids)), n*claimAttempts)], n)
	c.w.Array(3)
	c.replyID(append(ids, minID)[seen])
	cl.finish()
	c.w.Strings(gone)
}

// takeDue claims pending entries, and forgets those that were deleted, until these are n together.
// It returns how many it has looked at, and the IDs of the deleted ones.
func (cl *claim) takeDue(ids []streamID, n int64) (seen int, gone []string) {
	s := cl.g.s
	// An entry that stays where it is needs no read if it cannot have been deleted.
	stays := func(id streamID) bool { return !cl.isDue(id) && s.spans(id) && s.MaxDeleted.Less(id) }
	for part := range slices.Chunk(ids, int(min(n, math.MaxInt32))) {
		values := s.lookUp(slices.DeleteFunc(slices.Clone(part), stays))
		for _, id := range part {
			switch seen++; {
			case stays(id):
			case values[id] == nil:
				cl.g.acknowledge(id)
				gone = append(gone, id.String())
			case cl.isDue(id):
				cl.take(entry{id, values[id]})
			}
			if int64(len(gone)+len(cl.claimed)) == n {
				return seen, gone
			}
		}
	}
	return seen, gone
}
