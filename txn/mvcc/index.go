package mvcc

import (
	"bytes"
	"fmt"
	"hash/maphash"
)

const (
	// indexParts is the number of tables of an index. One table is resized at a time, so no write
	// waits for long. A table of some thousand chains also fits into a processor's cache, so an
	// index is built much faster table by table.
	indexParts = 256
	// A table is resized when it would be fuller than maxLoad or emptier than minLoad, in percent.
	// Then it has resizedLoad. It always has spareSlots more than these need.
	minLoad, resizedLoad, maxLoad = 20, 60, 85
	spareSlots                    = 4
)

// index finds chains by the hash of their key. The seed is random, so clients cannot choose keys
// that collide. Nothing iterates over the index, so no result depends on the seed.
type index struct {
	parts [indexParts]table
	seed  maphash.Seed
	mask  uint64 // applied to hashes; tests use one with few bits
}

// table is a hash table with linear probing. A slot takes 12 bytes: a chain, and 32 bits of the
// hash of its key, which are 0 if the slot is free.
//
// Invariant: no slot is free between the home of a chain and its slot. A table that has slots has a
// free one.
type table struct {
	hashes []uint32
	chains []*chain
	used   int
}

func newIndex() *index { return &index{seed: maphash.MakeSeed(), mask: ^uint64(0)} }

// locate returns the table of a key, and its hash there.
func (x *index) locate(key []byte) (*table, uint32) {
	hash := maphash.Bytes(x.seed, key) & x.mask
	return &x.parts[hash%indexParts], uint32(hash>>32) | 1
}

// get returns the chain of a key, or nil.
func (x *index) get(key []byte) *chain {
	t, hash := x.locate(key)
	if t.used == 0 {
		return nil
	}
	for i := t.home(hash); t.chains[i] != nil; i = t.next(i) {
		if t.hashes[i] == hash && bytes.Equal(t.chains[i].key(), key) {
			return t.chains[i]
		}
	}
	return nil
}

// add adds the chain of a key that is not in the index.
func (x *index) add(c *chain) {
	t, hash := x.locate(c.key())
	if t.used++; t.used*100 > len(t.hashes)*maxLoad {
		t.resize()
	}
	t.place(c, hash)
}

// load is like add for a new index, which cannot be used before build is called. Until then the
// tables are lists.
func (x *index) load(c *chain) {
	t, hash := x.locate(c.key())
	t.hashes, t.chains = append(t.hashes, hash), append(t.chains, c)
	t.used++
}

// build moves the chains that were loaded to their slots. It uses the memory of the lists if that
// has a suitable size.
func (x *index) build() {
	var list table
	for i := range x.parts {
		t := &x.parts[i]
		n := min(cap(t.hashes), cap(t.chains))
		if t.used*100 > n*maxLoad || t.used*100 < n*minLoad {
			t.resize()
			continue
		}
		list.hashes = append(list.hashes[:0], t.hashes...)
		list.chains = append(list.chains[:0], t.chains...)
		clear(t.hashes)
		clear(t.chains)
		t.hashes, t.chains = t.hashes[:n], t.chains[:n]
		t.placeAll(&list)
	}
}

// reserve makes room in a new index to load a number of chains.
func (x *index) reserve(chains int) {
	n := chains / indexParts * 100 / ((resizedLoad + maxLoad) / 2)
	for i := range x.parts {
		x.parts[i] = table{hashes: make([]uint32, 0, n), chains: make([]*chain, 0, n)}
	}
}

// slot returns where a chain is.
func (x *index) slot(c *chain) (*table, int) {
	t, hash := x.locate(c.key())
	for i := t.home(hash); t.chains[i] != nil; i = t.next(i) {
		if t.chains[i] == c {
			return t, i
		}
	}
	panic(fmt.Sprintf("mvcc: %q is not in the index", c.key()))
}

// replace replaces the chain of a key.
func (x *index) replace(old, c *chain) {
	t, i := x.slot(old)
	t.chains[i] = c
}

// remove removes a chain. Later chains move up if a search for them would end at its slot.
func (x *index) remove(c *chain) {
	t, free := x.slot(c)
	for i := t.next(free); t.hashes[i] != 0; i = t.next(i) {
		if t.distance(t.home(t.hashes[i]), i) >= t.distance(free, i) {
			t.hashes[free], t.chains[free] = t.hashes[i], t.chains[i]
			free = i
		}
	}
	t.hashes[free], t.chains[free] = 0, nil
	if t.used--; (t.used+spareSlots)*100 < len(t.hashes)*minLoad {
		t.resize()
	}
}

// home returns the slot at which the search for a hash begins.
func (t *table) home(hash uint32) int { return int(uint64(hash) * uint64(len(t.hashes)) >> 32) }

func (t *table) next(i int) int {
	if i+1 == len(t.hashes) {
		return 0
	}
	return i + 1
}

// distance returns the number of steps from one slot to another.
func (t *table) distance(from, to int) int {
	if to < from {
		to += len(t.hashes)
	}
	return to - from
}

// place puts a chain into the first free slot from its home on.
func (t *table) place(c *chain, hash uint32) {
	i := t.home(hash)
	for t.hashes[i] != 0 {
		i = t.next(i)
	}
	t.hashes[i], t.chains[i] = hash, c
}

// placeAll places the chains of another table. It reads no key.
func (t *table) placeAll(from *table) {
	for i, hash := range from.hashes {
		if hash != 0 {
			t.place(from.chains[i], hash)
		}
	}
}

func (t *table) resize() {
	old, n := *t, t.used*100/resizedLoad+spareSlots
	t.hashes, t.chains = make([]uint32, n), make([]*chain, n)
	t.placeAll(&old)
}

// get returns the chain of a key, or nil. A snapshot has no index, so it searches the tree.
func (r *Reader) get(key []byte) *chain {
	if r.index != nil {
		return r.index.get(key)
	}
	return r.keys.get(key)
}
