package mvcc

import (
	"math/bits"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc/prefetch"
)

// The old versions of a key form a chain from the newest to the oldest. A hot key has hundreds of
// thousands, so each version also has a shortcut. Those whose depth is a multiple of stride are
// stops, and the others lead to the last stop. Stops form a Fenwick tree: each leads to the one
// whose depth is its own without the lowest bit. A search takes O(log² n) steps. Versions are
// removed only at the two ends of a chain, so shortcuts need no repair.

const (
	// ahead is how many keys before its use a value is prefetched.
	ahead = 3
	// chainPart is the number of old versions that one search finds for a reader of all of them.
	chainPart = 128
	// stride keeps stops rare, because a new one reads versions that are no longer in the cache.
	stride = 16
)

// follow sets the depth and the shortcut of the version after older.
func (p *past) follow(next *item, older old) {
	next.depth = older.item().depth + 1
	next.shortcut = older.item().shortcut
	if older.item().depth%stride == 0 {
		next.shortcut = older.number()
	}
	if next.depth%stride != 0 {
		return
	}
	for range bits.TrailingZeros32(next.depth / stride) {
		o, ok := p.get(next.shortcut)
		if !ok {
			return
		}
		next.shortcut = o.item().shortcut
	}
}

// oldestWith returns the oldest version of a chain that meets a condition. o meets it, and so do
// all versions between the two.
func (p *past) oldestWith(o old, meets func(old) bool) old {
	for {
		next, ok := p.get(o.item().shortcut)
		if !ok || !meets(next) {
			next, ok = p.get(o.record().older())
		}
		if !ok || !meets(next) {
			return o
		}
		o = next
	}
}

// after reports whether a version is later than a position or a time.
func (r record) after(pos txn.Position, time txn.Timestamp) bool {
	return r.time() > time || pos != Newest && r.at().Compare(pos) > 0
}

// find sets v to the newest version of a key up to a position and a time, if there is one.
func (r *Reader) find(v *Version, l *leaf, i int, pos txn.Position, time txn.Timestamp) bool {
	c := l.record(i)
	if c.after(pos, time) {
		tooNew := func(o old) bool { return o.record().after(pos, time) }
		o, ok := r.past.get(c.older())
		if ok && tooNew(o) {
			o, ok = r.past.get(r.past.oldestWith(o, tooNew).record().older())
		}
		if !ok {
			return false
		}
		c = o.record()
	}
	c.unpack(v, r)
	return true
}

// FirstChange returns the time of the oldest version of a key that is after a position. ok is false
// if the store has none.
func (r *Reader) FirstChange(key []byte, since txn.Position) (time txn.Timestamp, ok bool) {
	l, i := r.get(key)
	if l == nil || !l.record(i).after(since, Now) {
		return 0, false
	}
	first := l.record(i)
	later := func(o old) bool { return o.record().after(since, Now) }
	if o, ok := r.past.get(first.older()); ok && later(o) {
		first = r.past.oldestWith(o, later).record()
	}
	return first.time(), true
}

// VersionsFrom visits the versions of the keys from start on, in the order of [Reader.Chains],
// until visit returns false. It leaves out the oldest skip versions of the first key. index counts
// the versions of each key, and v is valid until the next call.
//
// Its work depends on what it visits, and hardly on how many versions a key has.
func (r *Reader) VersionsFrom(start []byte, skip int, visit func(key []byte, index int, v *Version) bool) {
	var v Version
	r.ascend(start, nil, func(l *leaf, i int) bool {
		if i+ahead < l.n {
			prefetch.Bytes(l.record(i + ahead).value(r.slabs))
		}
		newest, first := l.record(i), skip
		skip = 0
		return r.past.ascendChain(newest, first, func(index int, c record) bool {
			v = Version{}
			c.unpack(&v, r)
			return visit(newest.key(), index, &v)
		})
	})
}

// ascendChain visits the versions of a key from an index on, and reports whether visit wants more.
// It cannot follow item.newer, which changes while snapshots are read.
func (p *past) ascendChain(newest record, first int, visit func(int, record) bool) bool {
	head, ok := p.get(newest.older())
	if !ok {
		return first > 0 || visit(0, newest)
	}
	base := p.oldestWith(head, func(old) bool { return true }).item().depth
	indexOf := func(o old) int { return int(o.item().depth - base) }
	count := indexOf(head) + 1
	var part [chainPart]old
	for from := first; from < count; from += chainPart {
		n := min(chainPart, count-from)
		part[n-1] = p.oldestWith(head, func(o old) bool { return indexOf(o) >= from+n-1 })
		for i := n - 1; i > 0; i-- {
			part[i-1], _ = p.get(part[i].record().older())
		}
		for i, o := range part[:n] {
			if !visit(from+i, o.record()) {
				return false
			}
		}
	}
	// A tombstone in a leaf is a copy of head.
	return newest.deleted() || first > count || visit(count, newest)
}
