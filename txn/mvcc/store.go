package mvcc

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/tidwall/btree"
)

// Store holds the keys of one shard. Use [New] to make one.
type Store struct {
	Reader
	// garbage has the keys with something to collect, by time. So the cost of a collection depends
	// on what it removes, and not on the size of the store.
	garbage queue
	// expiries and steady have the current chain of each key whose newest version expires, and no
	// others: at a time of day, and by the steady clock.
	expiries, steady *btree.BTreeG[expiry]
	// last is the highest position of any version. A loaded snapshot is in the order of its keys,
	// so its positions do not ascend.
	last txn.Position
	// held has the snapshots that may still be read, the oldest first. shared is the last of them.
	held   []held
	shared held
	pool   pool
	// retained has the values that wait for the pool, see [Store.Retain].
	retained retained
	// loading is the last leaf of the tree while the store is loaded.
	loading *leaf
}

// held describes what a snapshot shares with the store: chains of a lower age, and versions up to a
// position.
type held struct {
	age  uint64
	last txn.Position
	// next is the first key that is still read; nil is the first one of all. ended: none is.
	next  []byte
	ended bool
}

// New returns an empty store.
func New() *Store {
	return &Store{
		Reader:   Reader{keys: newTree(), index: newIndex(), hidden: new(hiding)},
		garbage:  newQueue(),
		expiries: newExpiries(),
		steady:   newExpiries(),
	}
}

// Put writes a version of key. The store copies key and value. If a key is written twice at one
// position, the second write replaces the first. Writing below the newest version of the key is a
// bug and panics, because log positions never decrease.
func (s *Store) Put(key, value []byte, at txn.Position, time txn.Timestamp) {
	s.write(key, &Version{At: at, Time: time, Value: value})
}

// Delete writes a tombstone. The rules of Put apply. It writes one for an absent key, too: a
// transaction that reads the key as absent must be ordered before the deletion.
func (s *Store) Delete(key []byte, at txn.Position, time txn.Timestamp) {
	s.write(key, &Version{At: at, Time: time, Deleted: true})
}

// Apply performs all writes of a transaction at one position. A time to live counts from time.
func (s *Store) Apply(writes []txn.Write, at txn.Position, time txn.Timestamp) {
	for i := range writes {
		if w := &writes[i]; w.Delete {
			s.Delete(w.Key, at, time)
		} else {
			s.write(w.Key, &Version{At: at, Time: time, Value: w.Value, Expires: w.Expiry.Time(time)})
		}
	}
}

// PutVersion is [Store.Put] for a version with all of its fields.
func (s *Store) PutVersion(key []byte, v *Version) { s.write(key, v) }

// write adds a copy of a version.
func (s *Store) write(key []byte, v *Version) {
	c := s.index.get(key)
	if c == nil {
		c = s.newKey(key)
		s.keys.set(c)
		s.index.add(c)
	} else {
		c = s.ownChain(c)
		s.supersede(c, v.At)
	}
	s.setNewest(c, s.pack(key, v))
}

// setNewest sets the newest version of a chain that has none, or whose last one is superseded.
func (s *Store) setNewest(c *chain, v stored) {
	c.newest = v
	if v.at().Compare(s.last) > 0 {
		s.last = v.at()
	}
	s.count(&v, 1)
	if !v.deleted() {
		s.stats.Keys++
		s.stats.Live += liveBytes(c)
		s.addExpiry(c)
	}
	if c.history != nil || v.deleted() {
		s.garbage.add(candidate{time: v.time, chain: c})
	}
}

// newKey counts a new key and returns its chain.
func (s *Store) newKey(key []byte) *chain {
	s.stats.Bytes += int64(len(key))
	return newChain(key, s.age)
}

// supersede makes room for a newer version in a chain that belongs to the store. It moves the
// newest version to the history, or removes it if it was written at the same position.
func (s *Store) supersede(c *chain, at txn.Position) {
	last := &c.newest
	if !last.deleted() {
		s.stats.Keys--
		s.stats.Live -= liveBytes(c)
		s.removeExpiry(c)
	}
	switch order := at.Compare(last.at()); {
	case order < 0:
		panic(fmt.Sprintf("mvcc: %q written at %v after %v", c.key(), at, last.at()))
	case order == 0:
		s.count(last, -1)
		s.garbage.remove(candidate{time: last.time, chain: c})
		s.discard(last)
	default:
		s.archive(c)
	}
}

// discard returns the value of a removed version to the pool, unless a snapshot may use it: only
// versions written after the last snapshot that is held are in none.
func (s *Store) discard(v *stored) {
	if s.retained.keep(v) {
		return
	}
	if v.at().Compare(s.shared.last) > 0 {
		s.pool.putValue(v.memory())
	}
}

// liveBytes returns the size of a key and of its newest value.
func liveBytes(c *chain) int64 { return int64(len(c.key()) + c.newest.valueLen()) }

// count adds a version to the statistics (sign 1) or removes it (sign -1).
func (s *Store) count(v *stored, sign int) {
	s.stats.Versions += sign
	s.stats.Bytes += int64(sign * v.valueLen())
	if v.deleted() {
		s.stats.Tombstones += sign
	}
	if sign > 0 {
		s.sum += v.digest()
	} else {
		s.sum -= v.digest()
	}
}

// Snapshot returns the present state of the store. It never changes, and another goroutine may read
// it while the store is in use. The store copies each chain before it changes it for the first time
// after the snapshot, until [Store.Release] or [Store.Passed] is called.
func (s *Store) Snapshot() *Reader {
	s.age++
	s.shared = held{age: s.age, last: s.last}
	s.held = append(s.held, s.shared)
	r := s.Reader
	r.keys, r.index = s.keys.snapshot(), nil
	r.hidden = nil
	return &r
}

// Release says that nobody reads a snapshot of this store any more. Without it, the store makes
// needless copies.
func (s *Store) Release(snapshot *Reader) {
	s.held = slices.DeleteFunc(s.held, func(h held) bool { return h.age == snapshot.age })
	s.shared = held{}
	if n := len(s.held); n > 0 {
		s.shared = s.held[n-1]
	}
}

// Passed says that nobody reads the keys before next in a snapshot any more, or none at all if next
// is nil. So the store need not copy them.
func (s *Store) Passed(snapshot *Reader, next []byte) {
	for i := range s.held {
		if h := &s.held[i]; h.age == snapshot.age {
			h.next, h.ended = next, next == nil
		}
	}
}

// passed reports whether no snapshot is read at a key any more.
func (s *Store) passed(key []byte) bool {
	for i := range s.held {
		if h := &s.held[i]; !h.ended && bytes.Compare(key, h.next) >= 0 {
			return false
		}
	}
	return true
}
