package mvcc

import (
	"slices"

	"github.com/anodekv/anode/internal/base/prefetch"
	"github.com/anodekv/anode/txn"
)

// minPrefetched and maxPrefetched bound the number of keys that are prefetched together.
const minPrefetched, maxPrefetched = 2, 32

// Prefetch prepares reads of these keys. It only saves time: a read waits for three cache misses in
// turn, and here those of many keys overlap.
func (r *Reader) Prefetch(keys [][]byte) { r.prefetch(keys, true) }

// PrefetchVersions is like Prefetch for validations and writes, which read no value.
func (r *Reader) PrefetchVersions(keys [][]byte) { r.prefetch(keys, false) }

func (r *Reader) prefetch(keys [][]byte, values bool) {
	if r.index == nil || len(keys) < minPrefetched {
		return
	}
	for part := range slices.Chunk(keys, maxPrefetched) {
		r.index.prefetch(part, values)
	}
}

// prefetch loads the slots of some keys, then their chains, and then the rest of the keys and, if
// values is set, the newest values.
func (x *index) prefetch(keys [][]byte, values bool) {
	var found [maxPrefetched]struct {
		table *table
		hash  uint32
		chain *chain
	}
	for n, key := range keys {
		if t, hash := x.locate(key); t.used > 0 {
			found[n].table, found[n].hash = t, hash
			prefetch.Object(&t.hashes[t.home(hash)])
			prefetch.Object(&t.chains[t.home(hash)])
		}
	}
	for n := range keys {
		if f := &found[n]; f.table != nil {
			f.chain = f.table.firstWith(f.hash)
			prefetch.Object(f.chain)
		}
	}
	for n := range keys {
		if c := found[n].chain; c != nil {
			if prefetch.Bytes(c.key()); values {
				prefetch.Bytes(c.newest.value())
			}
		}
	}
}

// firstWith returns the first chain with a hash, or nil. It may be that of another key.
func (t *table) firstWith(hash uint32) *chain {
	i := t.home(hash)
	for t.hashes[i] != hash && t.hashes[i] != 0 {
		i = t.next(i)
	}
	return t.chains[i]
}

// shortWalk is the number of leaves after which a walk is likely to read whole leaves.
const shortWalk = 2

// prefetchKeys loads chains, and then their keys. Adjacent keys lie anywhere in memory.
func prefetchKeys(chains []*chain) {
	for _, c := range chains {
		prefetch.Object(c)
	}
	for _, c := range chains {
		prefetch.Bytes(c.key())
	}
}

// prefetchChains loads the newest values, too.
func prefetchChains(chains []*chain) {
	prefetchKeys(chains)
	for _, c := range chains {
		prefetch.Bytes(c.newest.value())
	}
}

// prefetch loads what is read to remove the first candidates: their chains, then their older
// versions, and then the header of the oldest one.
func (q *queue) prefetch(below txn.Timestamp, limit int) {
	const most = 512
	list, n := q.list[q.first:], 0
	for ; n < min(len(list), limit, most) && list[n].time <= below; n++ {
		prefetch.Object(list[n].chain)
	}
	for _, c := range list[:n] {
		if h := c.chain.history; h != nil {
			prefetch.Object(h)
		}
	}
	for _, c := range list[:n] {
		if before := c.chain.before(); len(before) > 0 {
			prefetch.Object((*[blockHeader]byte)(before[0].block))
		}
	}
}
