package client

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/slots"
)

const (
	// firstEntries is the initial capacity for entries. Few transactions have more keys.
	firstEntries = 4
	// maxUnindexed is the number of entries up to which a linear search is faster than a map.
	maxUnindexed = 12
)

// buffer is what a transaction has read and what it writes. It sends nothing. Each read is recorded
// with the moments that it shows, so the buffer alone decides whether they need a validation.
type buffer struct {
	readTime // reads of the past are not validated

	entries []entry
	index   map[string]int // into entries, if there are more than maxUnindexed
	own     ownKeys        // of entries, for scans
	rescans *rescans       // nil until a scan has passed many deleted keys
	cursors []*cursor      // of the scans
	order   writeOrder
	size    txn.Size // of the writes and the requirements
	fetched int      // the bytes of the values that were read
	// valid means that there was a single read, whose values show one moment within the call. So
	// there is nothing to validate. Only this file uses it.
	valid bool
	doubt fastpath.Doubt // of the reads of keys
}

// entry is what the transaction knows about one key.
type entry struct {
	key     string
	read    bool
	found   bool // by the read
	at      txn.Position
	layout  *slots.Layout // of the read
	span    fastpath.Span // of the read, or zero
	value   []byte        // that was read
	expires txn.Timestamp // of that value
	version Version       // of that value, or 0 if it came without one
	written bool
	write   txn.Write // without its key
	order   int       // of the write, see writeOrder
	// combines means that the write was made of several additions or appends.
	combines bool
	// needsVersion means that the transaction relies on more than the value that it has read.
	needsVersion bool
	// uncommitted means that the value was only announced. The commit compares it, see canCompare.
	uncommitted bool
}

// known reports whether the transaction knows what the key holds.
func (e *entry) known() bool { return e.read || e.written && !e.write.Relative() }

// isAssumed reports whether no shard has sent the value that the transaction has read.
func (e *entry) isAssumed() bool { return e.read && e.layout == nil }

// now returns what a known key holds from the transaction's point of view.
func (e *entry) now() (value []byte, exists bool, why txn.Failure) {
	switch {
	case !e.written:
		return e.value, e.found, 0
	case !e.write.Relative():
		return e.write.Value, !e.write.Delete, 0
	}
	set, why := e.write.Evaluate(e.value, e.found, e.expiry())
	return set.Value, why == 0, why
}

// comparingWrite returns the plain write of a key, on the condition that the key holds what was
// read.
func (e *entry) comparingWrite() txn.Write {
	w := e.write
	w.Op = txn.OpIfAbsent
	if e.found {
		w.Op, w.Old = txn.OpIfEqual, e.value
	}
	return w
}

// find returns the entry of a key, or nil. It is valid until the next call of entry.
func (b *buffer) find(key string) *entry {
	if b.index != nil {
		if i, ok := b.index[key]; ok {
			return &b.entries[i]
		}
		return nil
	}
	for i := range b.entries {
		if b.entries[i].key == key {
			return &b.entries[i]
		}
	}
	return nil
}

// entry returns the entry of a key, for a change. It adds one if there is none.
func (b *buffer) entry(key string) *entry {
	if e := b.find(key); e != nil {
		b.own.restore(e.key)
		return e
	}
	if n := len(b.entries); n == cap(b.entries) { // append would copy a long list five times over
		b.entries = slices.Grow(b.entries, max(n, firstEntries))
	}
	b.entries = append(b.entries, entry{key: key})
	switch last := len(b.entries) - 1; {
	case b.index != nil:
		b.index[key] = last
	case last >= maxUnindexed:
		b.index = make(map[string]int, max(2*len(b.entries), cap(b.entries)))
		for i := range b.entries {
			b.index[b.entries[i].key] = i
		}
	}
	return &b.entries[len(b.entries)-1]
}

// recordRead records the value of a key, and returns its memory.
func (b *buffer) recordRead(key string, v *txn.Value, l *slots.Layout, when shown) (bytes int) {
	e := b.entry(key)
	e.read, e.found, e.at, e.value, e.expires = true, v.Found, v.At, v.Value, v.Expires
	e.layout, e.span = l, when.window.Span()
	b.valid = when.consistent
	b.doubt = b.doubt.And(when.doubt)
	b.fetched += len(v.Value)
	return entryBytes + len(key) + len(v.Value)
}

// recordAssumed records a value that no shard has sent.
func (b *buffer) recordAssumed(key string, value []byte) {
	e := b.entry(key)
	e.read, e.found, e.value, e.span = true, value != nil, value, fastpath.Span{}
	b.valid = false
}

// recordScan adds a cursor whose ranges count as read.
func (b *buffer) recordScan(cur *cursor) {
	b.cursors = append(b.cursors, cur)
	b.valid = false
}

// recordPages is called when a cursor may have fetched pages.
func (b *buffer) recordPages(cur *cursor) {
	b.valid = cur.consistent && len(b.entries) == 0 && len(b.cursors) == 1
}

// recordValidation records that an interim validation has found all reads true within a window. If
// nothing else happens, the transaction needs no other validation.
func (b *buffer) recordValidation(w fastpath.Window) {
	for i := range b.entries {
		if e := &b.entries[i]; !e.isAssumed() {
			e.span = w.Span()
		}
	}
	for _, cur := range b.cursors {
		cur.window, cur.doubt, cur.consistent = w, fastpath.Doubt{}, false
	}
	b.valid, b.doubt = false, fastpath.Doubt{}
}

// needsValidation reports whether the shards must get the buffer before its transaction may end.
// anyTimestamp means that the reads may show any one moment since the transaction began. If they
// do, it waits for the followers that have not confirmed them yet.
func (b *buffer) needsValidation(ctx context.Context, c *conn.Conn, anyTimestamp bool) bool {
	if b.hasRequired() {
		return true
	}
	if !b.valid && (!anyTimestamp || b.hasWritten() || !b.showsOneTimestamp()) {
		return true
	}
	doubt := b.doubt
	for _, cur := range b.cursors {
		doubt = doubt.And(cur.doubt)
	}
	return !c.Confirmed(ctx, doubt)
}

// showsOneTimestamp reports whether there are reads, and all were true when the first one began.
func (b *buffer) showsOneTimestamp() bool {
	span := fastpath.Always()
	for i := range b.entries {
		if e := &b.entries[i]; e.read {
			span = span.And(e.span)
		}
	}
	for _, cur := range b.cursors {
		span = span.And(cur.window.Span())
	}
	return b.hasRead() && span.Holds()
}

// isEmpty reports whether the next read is the first one. Only that can be valid by itself.
func (b *buffer) isEmpty() bool { return len(b.entries) == 0 && len(b.cursors) == 0 }

// hasRead reports whether the commit validates what the transaction has read.
func (b *buffer) hasRead() bool {
	return len(b.cursors) > 0 || slices.ContainsFunc(b.entries, func(e entry) bool { return e.read })
}

func (b *buffer) hasReadKey(key string) bool {
	e := b.find(key)
	return e != nil && e.read
}

// hasRequired reports whether the shards must evaluate a [Txn.Require].
func (b *buffer) hasRequired() bool { return len(b.order.required) > 0 }

func (b *buffer) hasWritten() bool {
	return slices.ContainsFunc(b.entries, func(e entry) bool { return e.written })
}

// inOneShard reports whether one shard has all keys and ranges of the transaction.
func (b *buffer) inOneShard(c *Client) bool {
	var only []uint32
	differs := func(g uint32) bool {
		if only == nil {
			only = []uint32{g}
		}
		return g != only[0]
	}
	return !slices.ContainsFunc(b.entries, func(e entry) bool { return differs(c.ShardOf(e.key)) }) &&
		!slices.ContainsFunc(b.order.required, func(r condition) bool { return differs(c.ShardOf(r.key)) }) &&
		!slices.ContainsFunc(b.scanned(), func(p coordinator.Part) bool { return differs(uint32(p.Shard)) })
}

// locks returns a function that reports whether the commit would lock a key. It locks none in its
// only shard, or in the one that votes last.
func (b *buffer) locks(c *Client) func(key string) bool {
	if b.inOneShard(c) {
		return func(string) bool { return false }
	}
	k := c.conn.NewCall(conn.Commit)
	defer c.conn.Release(k)
	b.addWork(k, true)
	last, ok := k.LastShard(c.conn)
	return func(key string) bool { return !ok || c.ShardOf(key) != uint32(last) }
}

// scanned returns the ranges that the transaction has read, by shard.
func (b *buffer) scanned() []coordinator.Part {
	var parts []coordinator.Part
	for _, cur := range b.cursors {
		for i := range cur.shards {
			if ranges := cur.locks.cutFrom(cur.passed(&cur.shards[i])...); len(ranges) > 0 {
				parts = append(parts, coordinator.Part{Shard: cur.shards[i].next.Shard, Work: txn.Work{Ranges: ranges}})
			}
		}
	}
	return parts
}

// addWork adds to a call what the transaction has read and, if writes is set, what it writes and
// requires.
func (b *buffer) addWork(k *conn.Call, writes bool) {
	if len(b.entries) > txn.MaxReadKeys {
		b.makeRoom(k, writes)
	}
	for i := range b.entries {
		e := &b.entries[i]
		reads := e.read && b.at == 0 && !e.uncommitted
		if !reads && !(writes && e.written) {
			continue
		}
		key := k.Key(e.key)
		if reads {
			k.Commit.Work.Reads = append(k.Commit.Work.Reads, txn.Read{Key: key, Found: e.found, At: e.at})
		}
		if writes && e.written {
			w := e.write
			if e.uncommitted {
				w = e.comparingWrite()
			}
			w.Key = key
			k.Commit.Work.Writes = append(k.Commit.Work.Writes, w)
		}
	}
	for i := 0; writes && i < len(b.order.required); i++ {
		r := &b.order.required[i]
		k.Commit.Work.Reads = append(k.Commit.Work.Reads, txn.Require(k.Key(r.key), txn.Timestamp(r.version)))
	}
	k.Commit.Scanned = b.scanned()
}

// makeRoom gives a call the memory for the work of a transaction, at once.
func (b *buffer) makeRoom(k *conn.Call, writes bool) {
	var text, read, written int
	for i := range b.entries {
		e := &b.entries[i]
		if text += len(e.key); e.read {
			read++
		}
		if writes && e.written {
			written++
		}
	}
	k.Grow(text, read, written)
}

// setSums replaces the additions by their results, which come by shard.
func (b *buffer) setSums(l *slots.Layout, sums []int64) {
	var added []*entry
	for i := range b.entries {
		if e := &b.entries[i]; e.written && e.write.HasSum() {
			added = append(added, e)
		}
	}
	owner := func(e *entry) wire.ShardID { g, _ := l.Of([]byte(e.key)); return g }
	slices.SortStableFunc(added, func(a, b *entry) int { return cmp.Compare(owner(a), owner(b)) })
	for i, e := range added {
		e.write = txn.Write{Value: txn.Number(sums[i])}
	}
}

// split returns two halves, which share the memory of b. The first may be empty.
func (b *buffer) split() (first, second buffer) {
	n, m := len(b.entries)/2, len(b.cursors)/2
	first = buffer{entries: b.entries[:n], cursors: b.cursors[:m]}
	second = buffer{entries: b.entries[n:], cursors: b.cursors[m:]}
	return first, second
}

// fork returns an independent copy. It is never valid: that was true of the moment of the read.
func (b *buffer) fork() buffer {
	f := buffer{readTime: b.readTime, entries: slices.Clone(b.entries), index: maps.Clone(b.index), size: b.size, fetched: b.fetched, doubt: b.doubt}
	f.order = writeOrder{b.order.last, slices.Clone(b.order.combined), slices.Clone(b.order.required)}
	for i := range f.entries {
		f.entries[i].needsVersion = true
	}
	f.cursors = make([]*cursor, len(b.cursors))
	for i, cur := range b.cursors {
		f.cursors[i] = cur.clone()
		f.cursors[i].close()
	}
	return f
}
