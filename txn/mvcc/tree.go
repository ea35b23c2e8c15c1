package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tidwall/btree"
)

const (
	// leafChains is the capacity of a leaf, which then fills a size class of the Go runtime.
	leafChains = 62
	// A leaf with fewer than sparseLeaf chains is merged with a neighbor, if the two have at most
	// mergedLeaf.
	sparseLeaf = leafChains / 4
	mergedLeaf = leafChains - sparseLeaf
)

// tree has the chains in the order of their keys. It is a B+ tree: leaves have one pointer for each
// key, and a B-tree has one entry for each leaf.
//
// Invariant: a leaf has the keys from the bound of its entry up to that of the next one. The first
// bound is empty, so each key belongs to a leaf. A leaf whose age is below the tree's may be shared
// with a copy of the tree, and never changes.
type tree struct {
	leaves *btree.BTreeG[entry]
	age    uint64 // number of copies that were made
}

type leaf struct {
	age    uint64
	n      int
	chains [leafChains]*chain
}

// entry is a leaf with the lower bound of its keys. head has the first 16 bytes of the bound,
// padded with zeros. So most comparisons of a search need no access to the bound itself.
type entry struct {
	head  [2]uint64
	bound []byte
	*leaf
}

func entryLess(a, b entry) bool {
	if a.head != b.head {
		return a.head[0] < b.head[0] || a.head[0] == b.head[0] && a.head[1] < b.head[1]
	}
	return bytes.Compare(a.bound, b.bound) < 0
}

// entryAt returns an entry without a leaf.
func entryAt(bound []byte) entry {
	var b [16]byte
	copy(b[:], bound)
	head := [2]uint64{binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])}
	return entry{head: head, bound: bound}
}

func newTree() tree {
	// The tree has one owner, and its copies share only immutable data.
	t := tree{leaves: btree.NewBTreeGOptions(entryLess, btree.Options{NoLocks: true})}
	t.addLeaf(nil)
	return t
}

// snapshot returns a copy that must only be read.
func (t *tree) snapshot() tree {
	t.age++
	return tree{leaves: t.leaves.Copy()}
}

// addLeaf adds an empty leaf. It copies the bound, which would otherwise keep a chain in memory.
func (t *tree) addLeaf(bound []byte) *leaf {
	e := entryAt(bytes.Clone(bound))
	e.leaf = &leaf{age: t.age}
	t.leaves.Set(e)
	return e.leaf
}

// find returns the leaf to which a key belongs.
func (t *tree) find(key []byte) (found entry) {
	t.leaves.Descend(entryAt(key), func(e entry) bool {
		found = e
		return false
	})
	return found
}

// last returns the last leaf.
func (t *tree) last() *leaf {
	e, _ := t.leaves.Max()
	return e.leaf
}

// own returns an entry whose leaf may be changed: e itself, or a copy that replaces it.
func (t *tree) own(e entry) entry {
	if e.age != t.age {
		e.leaf = &leaf{age: t.age, n: e.n, chains: e.chains}
		t.leaves.Set(e)
	}
	return e
}

// search returns the number of chains before a key, and whether the next one is that of the key.
func (l *leaf) search(key []byte) (i int, found bool) {
	return slices.BinarySearchFunc(l.chains[:l.n], key, func(c *chain, key []byte) int {
		return bytes.Compare(c.key(), key)
	})
}

// insert inserts a chain into a leaf that is not full.
func (l *leaf) insert(i int, c *chain) {
	copy(l.chains[i+1:l.n+1], l.chains[i:])
	l.chains[i] = c
	l.n++
}

// moveTo moves the chains from i on to the end of another leaf.
func (l *leaf) moveTo(other *leaf, i int) {
	other.n += copy(other.chains[other.n:other.n+l.n-i], l.chains[i:])
	clear(l.chains[i:])
	l.n = i
}

// get returns the chain of a key, or nil.
func (t *tree) get(key []byte) *chain {
	l := t.find(key)
	if i, found := l.search(key); found {
		return l.chains[i]
	}
	return nil
}

// set adds a chain, or replaces the one with the same key.
func (t *tree) set(c *chain) {
	const half = leafChains / 2
	l := t.own(t.find(c.key())).leaf
	switch i, found := l.search(c.key()); {
	case found:
		l.chains[i] = c
	case l.n < leafChains:
		l.insert(i, c)
	case i == l.n && l == t.last():
		t.push(l, c)
	default:
		right := t.addLeaf(l.chains[half].key())
		l.moveTo(right, half)
		if i > half {
			l, i = right, i-half
		}
		l.insert(i, c)
	}
}

// push adds a chain after all others, without a search. It takes the last leaf, which must not be
// shared, and returns the new last leaf. It splits no leaf, so ascending keys fill their leaves.
func (t *tree) push(last *leaf, c *chain) *leaf {
	if last.n == leafChains {
		last = t.addLeaf(c.key())
	}
	last.insert(last.n, c)
	return last
}

// remove removes a chain.
func (t *tree) remove(c *chain) {
	e := t.own(t.find(c.key()))
	i := slices.Index(e.chains[:e.n], c)
	if i < 0 {
		panic(fmt.Sprintf("mvcc: %q is not in the tree", c.key()))
	}
	e.n = len(slices.Delete(e.chains[:e.n], i, i+1))
	if e.n >= sparseLeaf {
		return
	}
	var other entry
	neighbor := func(o entry) bool {
		other = o
		return o.leaf == e.leaf
	}
	if t.leaves.Descend(e, neighbor); !t.merge(other, e) {
		t.leaves.Ascend(e, neighbor)
		t.merge(e, other)
	}
}

// merge merges two adjacent leaves if they have few chains, and reports whether it did.
func (t *tree) merge(left, right entry) bool {
	if left.leaf == right.leaf || left.n+right.n > mergedLeaf && min(left.n, right.n) > 0 {
		return false
	}
	t.own(right).moveTo(t.own(left).leaf, 0)
	t.leaves.Delete(right)
	return true
}

// ascend visits the chains from a key on, leaf by leaf, until visit returns false.
func (t *tree) ascend(start []byte, visit func([]*chain) bool) {
	first := t.find(start)
	t.leaves.Ascend(first, func(e entry) bool {
		i := 0
		if e.leaf == first.leaf {
			i, _ = e.search(start)
		}
		return visit(e.chains[i:e.n])
	})
}

// descend is like ascend for the chains before a key, or all if it is empty, from the last leaf to
// the first. The chains of each leaf are in ascending order.
func (t *tree) descend(end []byte, visit func([]*chain) bool) {
	if len(end) == 0 {
		t.leaves.Reverse(func(e entry) bool { return visit(e.chains[:e.n]) })
		return
	}
	first := true
	t.leaves.Descend(entryAt(end), func(e entry) bool {
		n := e.n
		if first {
			n, _ = e.search(end)
			first = false
		}
		return visit(e.chains[:n])
	})
}
