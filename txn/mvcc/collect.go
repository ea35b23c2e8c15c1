package mvcc

import (
	"fmt"
	"math"

	"github.com/anodekv/anode/txn"
)

// Collect removes the versions that no reader at or above time below can see: those that had been
// superseded by then, and tombstones that were the newest version by then. It raises the horizon to
// that time, and the floor to the highest position of a removed tombstone. It returns the number of
// removed versions. All replicas must collect at the same position of the log.
func (s *Store) Collect(below txn.Timestamp) (removed int) {
	return s.CollectSome(below, math.MaxInt)
}

// CollectSome is like Collect, but removes the oldest versions first, and stops after limit
// versions, or a few more of the same key. Which ones it removes depends only on the state, so
// replicas that were loaded from a snapshot remove the same ones.
func (s *Store) CollectSome(below txn.Timestamp, limit int) (removed int) {
	s.horizon = max(s.horizon, below)
	s.garbage.prefetch(below, limit)
	for removed < limit {
		c, ok := s.garbage.oldest()
		if !ok || c.time > below {
			break
		}
		removed += s.trim(s.current(c.chain), below)
	}
	return removed
}

// Garbage counts the versions that [Store.Collect] would remove, up to limit. It also returns the
// time of the last one counted.
func (s *Store) Garbage(below txn.Timestamp, limit int) (n int, upTo txn.Timestamp) {
	return s.garbage.count(below, limit)
}

// current returns the current chain of the key of c, which is the chain of a candidate. If c has
// the store's age it is the current one, because only a copy of a later age can replace it. The
// result belongs to the store.
func (s *Store) current(c *chain) *chain {
	if c.age() == s.age {
		return c
	}
	return s.ownChain(s.get(c.key()))
}

// trim removes the garbage of one chain.
func (s *Store) trim(c *chain, below txn.Timestamp) int {
	n := superseded(c, below)
	if n == 0 {
		panic(fmt.Sprintf("mvcc: %q is queued, and holds nothing to collect below %d", c.key(), below))
	}
	for i := range n {
		s.remove(c, i)
	}
	if n == c.len() {
		s.removeKey(c)
	} else {
		s.drop(c, n)
	}
	return n
}

// superseded returns the number of versions, from the oldest on, that a reader at or above a time
// cannot see.
func superseded(c *chain, below txn.Timestamp) int {
	for i := c.len() - 1; i >= 0; i-- {
		v := c.version(i)
		if v.time > below {
			continue
		}
		if v.deleted() {
			return i + 1
		}
		return i
	}
	return 0
}

// remove removes version i, which is the oldest, from the statistics, and its candidate from the
// queue. Invariant: the queue has a candidate for every tombstone, and for every version that has
// an older one. So the oldest version has one only if it is a tombstone.
func (s *Store) remove(c *chain, i int) {
	v := c.version(i)
	s.count(v, -1)
	if v.deleted() {
		s.garbage.remove(candidate{time: v.time, chain: c})
	}
	s.discard(v)
	if i+1 == c.len() {
		return
	}
	if next := c.version(i + 1); !next.deleted() {
		s.garbage.remove(candidate{time: next.time, chain: c})
	}
}

// removeKey removes a key whose last version, a tombstone, was removed. From now on the store does
// not know when the key existed last, so it raises the floor.
func (s *Store) removeKey(c *chain) {
	s.keys.remove(c)
	s.index.remove(c)
	s.stats.Bytes -= int64(len(c.key()))
	if last := &c.newest; last.at().Compare(s.floor) > 0 {
		s.floor = last.at()
	}
}
