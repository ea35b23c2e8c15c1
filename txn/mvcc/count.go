package mvcc

import (
	"bytes"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// A count passes over whole leaves and regions. Each remembers its total from the last count until
// it changes, so a write only forgets two totals.

// total is what the newest versions of a leaf or a region add up to.
type total struct {
	known bool
	keys  uint32
	bytes uint64
}

// forgetTotals is called before the keys or values of a leaf change.
func (l *leaf) forgetTotals() {
	l.total.known = false
	l.region.total.known = false
}

// Count is the result of [Reader.Count].
type Count struct {
	// Keys counts the keys that have a value, and Bytes is their size with the values.
	Keys, Bytes uint64
	// Changed and Written are at least the op and the time of the last write or delete of a key in
	// the counted range.
	Changed wire.Op
	Written txn.Timestamp
	// Next is where the counted range ends, or nil if the count is complete.
	Next []byte
}

// counter makes one [Count].
type counter struct {
	Count
	store *Reader
	end   []byte
	time  txn.Timestamp
	steps int // that are left
}

// Count counts the keys in start <= key < end that had a value at a time. An empty end means no
// upper bound. It stops after about so many steps. A step is a key, or an unchanged leaf or region.
// r must be no snapshot.
func (r *Reader) Count(start, end []byte, time txn.Timestamp, steps int) Count {
	c := counter{store: r, end: end, time: time, steps: steps}
	for from, atBound := start, false; !c.beyond(from) && !c.stopsAt(from); atBound = true {
		g := r.leafOf(from).region
		c.addRegion(g, from, atBound)
		if from = g.end; from == nil || c.Next != nil {
			break
		}
	}
	return c.Count
}

func (c *counter) beyond(key []byte) bool { return len(c.end) > 0 && bytes.Compare(key, c.end) >= 0 }

// stopsAt ends the count before a key if no step is left.
func (c *counter) stopsAt(key []byte) bool {
	if c.steps <= 0 {
		c.Next = key
	}
	return c.steps <= 0
}

// addRegion counts the keys of a region from a key on. atBound means that it has no earlier ones.
func (c *counter) addRegion(g *region, from []byte, atBound bool) {
	reachesEnd := len(c.end) == 0 || g.end != nil && !c.beyond(g.end)
	whole := atBound && reachesEnd && g.written.time <= c.time
	if whole && g.total.known {
		c.addTotal(g.total, g.written)
		return
	}
	before, first := c.Count, c.store.leafOf(from)
	c.addLeaf(first.leaf, first.search(from), reachesEnd)
	c.store.tree.Ascend(first, func(e entry) bool {
		if e.leaf == first.leaf {
			return true
		}
		if e.region != g || !reachesEnd && c.beyond(e.bound) || c.stopsAt(e.bound) {
			return false
		}
		c.addLeaf(e.leaf, 0, reachesEnd)
		return true
	})
	if whole && c.Next == nil {
		g.total = c.since(before)
	}
}

// addLeaf counts the keys of a leaf from an index on. reachesEnd means that none of them is beyond
// the range.
func (c *counter) addLeaf(l *leaf, from int, reachesEnd bool) {
	to := l.n
	if !reachesEnd && to > 0 && c.beyond(l.record(to-1).key()) {
		to = l.search(c.end)
	}
	whole := from == 0 && to == l.n && l.written.time <= c.time
	if whole && l.total.known {
		c.addTotal(l.total, l.written)
		return
	}
	before := c.Count
	for i := from; i < to; i++ {
		var v Version
		if c.store.find(&v, l, i, Newest, c.time) && !v.Deleted {
			c.Keys++
			c.Bytes += uint64(len(l.record(i).key()) + len(v.Value))
		}
		c.Changed = max(c.Changed, v.At.Op)
		c.Written = max(c.Written, v.Time)
	}
	c.steps -= to - from
	if whole {
		l.total = c.since(before)
	}
}

func (c *counter) addTotal(t total, w written) {
	c.Keys += uint64(t.keys)
	c.Bytes += t.bytes
	c.Changed = max(c.Changed, w.op)
	c.Written = max(c.Written, w.time)
	c.steps--
}

// since returns what was counted after an earlier state.
func (c *counter) since(before Count) total {
	return total{known: true, keys: uint32(c.Keys - before.Keys), bytes: c.Bytes - before.Bytes}
}
