package mvcc

import "github.com/anodekv/anode/txn"

// Rollback removes all versions with a time at or after from, as if they had never been written. It
// returns their number. It looks at every key.
//
// Invariant: from is above the horizon. Otherwise the versions that were the newest before are
// missing.
func (s *Store) Rollback(from txn.Timestamp) (removed int) {
	var changed []*chain
	s.ascend(nil, nil, func(c *chain) bool {
		if c.newest.time >= from {
			changed = append(changed, c)
		}
		return true
	})
	for _, c := range changed {
		for c = s.ownChain(c); c != nil && c.newest.time >= from; removed++ {
			c = s.undo(c)
		}
	}
	return removed
}

// undo removes the newest version of a chain, which must belong to the store. It returns nil if the
// key has no other version.
func (s *Store) undo(c *chain) *chain {
	last, older := c.newest, c.before()
	s.count(&last, -1)
	if !last.deleted() {
		s.stats.Keys--
		s.stats.Live -= liveBytes(c)
		s.removeExpiry(c)
	}
	if last.deleted() || len(older) > 0 {
		s.garbage.remove(candidate{time: last.time, chain: c})
	}
	s.discard(&last)
	if len(older) == 0 {
		s.removeKey(c)
		return nil
	}
	n := len(older) - 1
	c.newest = older[n]
	older[n] = stored{}
	if c.history.list = older[:n]; n == 0 {
		s.pool.putHistory(c.history)
		c.history = nil
	}
	if !c.newest.deleted() {
		s.stats.Keys++
		s.stats.Live += liveBytes(c)
		s.addExpiry(c)
	}
	return c
}
