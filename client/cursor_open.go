package client

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/txn"
)

// An interim validation covers all that an open scan has fetched, because its caller gets those
// pairs without a further test. But the caller may never reach them. So a change among them is no
// conflict: the scan drops them, and fetches them again if it gets there.

// isOpen reports whether the caller may get further pairs of a transaction's cursor.
func (c *cursor) isOpen() bool { return !c.closed && !c.ended }

// shortenScans lets the open scans drop a changed key that they have not reached, and reports
// whether one has. needed is the cursor whose caller waits for a pair, or nil.
func (b *buffer) shortenScans(changed string, needed *cursor) (shortened bool) {
	if b.hasReadKey(changed) {
		return false
	}
	for _, cur := range b.cursors {
		if !cur.isOpen() || !cur.isAhead([]byte(changed)) {
			continue
		}
		// It keeps half of the pairs before the key, so that many changes take few validations.
		switch before := cur.keysBefore([]byte(changed)); {
		case len(before) > 0:
			cur.dropAfter(before[(len(before)-1)/2])
		case cur != needed && cur.started:
			cur.dropAfter([]byte(cur.last))
		default:
			return false
		}
		shortened = true
	}
	return shortened
}

// isAhead reports whether the cursor has fetched the place of a key, and has not passed it.
func (c *cursor) isAhead(key []byte) bool {
	if c.started && !c.before([]byte(c.last), key) {
		return false
	}
	return slices.ContainsFunc(c.shards, func(s shardCursor) bool {
		return slices.ContainsFunc(s.ranges, func(r txn.Range) bool { return r.Covers(key) })
	})
}

// keysBefore returns the fetched keys that the cursor reaches before a key, in its order.
func (c *cursor) keysBefore(key []byte) (keys [][]byte) {
	for i := range c.shards {
		for _, pair := range c.shards[i].pairs {
			if c.before(pair.Key, key) {
				keys = append(keys, pair.Key)
			}
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	if c.reverse {
		slices.Reverse(keys)
	}
	return keys
}

// dropAfter drops what the cursor has fetched after a key.
func (c *cursor) dropAfter(key []byte) {
	for i := range c.shards {
		s := &c.shards[i]
		if n := slices.IndexFunc(s.pairs, func(p txn.Pair) bool { return c.before(key, p.Key) }); n >= 0 {
			s.pairs = s.pairs[:n]
		}
		if s.more && s.nextPageReaches(key) {
			continue
		}
		s.ranges, s.more = c.through(s.ranges, key), true
		if c.reverse {
			s.next.End = key
		} else {
			s.next.Start = txn.NextKey(key)
		}
	}
}

// passFetched passes the fetched pairs of a stopped attempt, up to its limit. The turn of the next
// attempt then has those, and not the whole range. c may be nil.
func (c *cursor) passFetched() {
	for c != nil && (!c.limited || c.passedKeys < int(c.request.Limit)) {
		pair, _ := c.first()
		if pair == nil {
			return
		}
		c.pass(string(pair.Key))
	}
}

// continueAt lets an open cursor begin again behind its last key, at a time.
func (c *cursor) continueAt(time txn.Timestamp) {
	if c.isOpen() {
		c.request.Time, c.request.Linearizable = time, false
		c.shards, c.layout, c.rounds = nil, nil, 0
	}
}
