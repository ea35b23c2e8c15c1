package mvcc

import (
	"slices"

	"github.com/anodekv/anode/internal/prefetch"
)

// minPrefetched and maxPrefetched bound the number of keys that are prefetched together.
const minPrefetched, maxPrefetched = 4, 32

// Prefetch prepares reads of these keys. It only saves time: a read waits for three cache misses in
// turn, and here those of many keys overlap.
func (r *Reader) Prefetch(keys [][]byte) {
	if r.index == nil || len(keys) < minPrefetched {
		return
	}
	for part := range slices.Chunk(keys, maxPrefetched) {
		r.index.prefetch(part)
	}
}

// prefetch loads the slots of some keys, then their chains, and then their newest values.
func (x *index) prefetch(keys [][]byte) {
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
			prefetch.Bytes(c.key())
			prefetch.Bytes(c.newest.value())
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
