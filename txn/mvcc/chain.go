package mvcc

import (
	"bytes"
	"unsafe"

	"github.com/anodekv/anode/txn"
)

// chain is a key with its versions. Position and time never decrease along a chain.
//
// The key follows the chain in the same allocation, so only [newChain] can make one. With a key of
// up to 16 bytes they fill one cache line, which is all that validation reads. That is why the
// newest version is separate from the others.
//
// Invariant: a chain whose age is below that of a snapshot is shared with it, and does not change
// while the snapshot may still be read there. Other chains belong to the store alone, and are
// changed in place. See [Store.ownChain].
type chain struct {
	history *history // the older versions; nil if there are none
	newest  stored
	// fixed never changes. It has the age, shifted by keyLenBits, and the key's length or longKey.
	fixed uint64
}

// history has the versions of a chain before the newest one, oldest first. It is never empty.
type history struct {
	list []stored
	// first is the memory of list while it has one element, which is enough for most keys.
	first [1]stored
}

const (
	keyLenBits = 8
	longKey    = 1<<keyLenBits - 1
)

// chainWith is a chain with room for its key: an array of bytes, or a slice for a long key.
type chainWith[T any] struct {
	chain
	room T
}

// newChain returns a chain without versions. It copies the key. The sizes that it allocates are
// size classes of the Go runtime.
func newChain(key []byte, age uint64) *chain {
	var c *chain
	switch n := len(key); {
	case n <= 16:
		c = &new(chainWith[[16]byte]).chain
	case n <= 32:
		c = &new(chainWith[[32]byte]).chain
	case n <= 48:
		c = &new(chainWith[[48]byte]).chain
	case n <= 80:
		c = &new(chainWith[[80]byte]).chain
	default:
		long := &chainWith[[]byte]{chain{fixed: age<<keyLenBits | longKey}, bytes.Clone(key)[:n:n]}
		return &long.chain
	}
	c.fixed = age<<keyLenBits | uint64(len(key))
	copy(c.key(), key)
	return c
}

// key returns the key, which never changes.
func (c *chain) key() []byte {
	room := unsafe.Add(unsafe.Pointer(c), unsafe.Sizeof(*c))
	if n := c.fixed & longKey; n != longKey {
		return unsafe.Slice((*byte)(room), n)
	}
	return *(*[]byte)(room)
}

// age returns the number of snapshots that the store had taken when the chain was made.
func (c *chain) age() uint64 { return c.fixed >> keyLenBits }

// before returns all versions but the newest, oldest first.
func (c *chain) before() []stored {
	if c.history == nil {
		return nil
	}
	return c.history.list
}

// len returns the number of versions.
func (c *chain) len() int { return len(c.before()) + 1 }

// version returns one of the versions; 0 is the oldest.
func (c *chain) version(i int) *stored {
	if before := c.before(); i < len(before) {
		return &before[i]
	}
	return &c.newest
}

// find returns the newest version for which visible returns true. If visible holds for a version,
// it must hold for all older ones.
func (c *chain) find(shift txn.Timestamp, visible func(*stored) bool) (Version, bool) {
	if visible(&c.newest) {
		return c.newest.unpack(shift), true
	}
	for i := len(c.before()) - 1; i >= 0; i-- {
		if v := c.version(i); visible(v) {
			return v.unpack(shift), true
		}
	}
	return Version{}, false
}

func (c *chain) at(pos txn.Position, shift txn.Timestamp) (Version, bool) {
	return c.find(shift, func(v *stored) bool { return v.at().Compare(pos) <= 0 })
}

// sparseVersions is the capacity above which a mostly empty list is replaced by a smaller one.
const sparseVersions = 8

// ownChain returns a chain for the same key that may be changed: c itself, or a copy if a snapshot
// shares c.
func (s *Store) ownChain(c *chain) *chain {
	if c.age() >= s.shared.age || s.passed(c.key()) {
		return c
	}
	n := newChain(c.key(), s.age)
	n.newest = c.newest
	if before := c.before(); len(before) > 0 {
		n.history = &history{}
		n.history.list = append(n.history.first[:0], before...)
	}
	s.keys.set(n)
	s.index.replace(c, n)
	s.addExpiry(n)
	return n
}

// archive moves the newest version of a chain to its history. The chain must belong to the store.
func (s *Store) archive(c *chain) {
	h := c.history
	if h == nil {
		h = s.pool.getHistory()
		h.list = h.first[:0]
		c.history = h
	}
	if h.list = append(h.list, c.newest); len(h.list) == 2 {
		h.first[0] = stored{} // it was copied when the list grew
	}
}

// drop removes the n oldest versions of a chain, but never the newest. The chain must belong to the
// store.
func (s *Store) drop(c *chain, n int) {
	h, list := c.history, c.history.list
	left := copy(list, list[n:])
	clear(list[left:])
	switch {
	case left == 0:
		c.history = nil
		s.pool.putHistory(h)
	case cap(list) > sparseVersions && left < cap(list)/4:
		h.list = append(make([]stored, 0, 2*left), list[:left]...)
	default:
		h.list = list[:left]
	}
}
