package mvcc

import (
	"bytes"
	"iter"
	"math"

	"github.com/anodekv/anode/txn"
	"github.com/tidwall/btree"
)

// expiry is a key whose newest version expires. The store only keeps these keys in order. They
// keep their values until somebody deletes them.
type expiry struct {
	time  txn.Timestamp
	chain *chain
}

func (a expiry) before(b expiry) bool {
	return a.time < b.time || a.time == b.time && bytes.Compare(a.chain.key(), b.chain.key()) < 0
}

func newExpiries() *btree.BTreeG[expiry] {
	return btree.NewBTreeGOptions(expiry.before, btree.Options{NoLocks: true})
}

// StoredExpiry returns the expiry as one number that no step of the wall clocks changes: the
// negative of Steady if that is set, and otherwise Expires. The store accepts it in Expires.
func (v *Version) StoredExpiry() txn.Timestamp {
	if v.Steady != 0 {
		return -v.Steady
	}
	return v.Expires
}

// timeOfDay converts a stored expiry.
func timeOfDay(stored, shift txn.Timestamp) txn.Timestamp {
	switch {
	case stored >= 0:
		return stored
	case shift > math.MaxInt64+stored:
		return math.MaxInt64
	}
	return max(shift-stored, 1)
}

// SetShift sets how far the wall clocks are ahead of the steady clock. That moves the time of day
// at which versions with [Version.Steady] expire.
func (s *Store) SetShift(shift txn.Timestamp) { s.shift = shift }

// Shift returns what [Store.SetShift] has set.
func (r *Reader) Shift() txn.Timestamp { return r.shift }

// expiryOf returns the tree for the newest version of a chain, and its item there. The tree is nil
// if the version does not expire.
func (s *Store) expiryOf(c *chain) (*btree.BTreeG[expiry], expiry) {
	switch t := c.newest.expires(); {
	case t > 0:
		return s.expiries, expiry{t, c}
	case t < 0:
		return s.steady, expiry{-t, c}
	}
	return nil, expiry{}
}

// addExpiry adds a chain if its newest version expires. It replaces another copy of the chain.
func (s *Store) addExpiry(c *chain) {
	if tree, e := s.expiryOf(c); tree != nil {
		tree.Set(e)
		s.countExpiry(c)
	}
}

// removeExpiry must be called before the newest version of a chain is replaced.
func (s *Store) removeExpiry(c *chain) {
	if tree, e := s.expiryOf(c); tree != nil {
		tree.Delete(e)
		s.countExpiry(c)
	}
}

// countExpiry updates the statistics after a chain has entered or left a tree.
func (s *Store) countExpiry(c *chain) {
	if len(s.hidden.overdue) > 0 {
		delete(s.hidden.overdue, string(c.key()))
	}
	s.stats.Expiring = s.expiries.Len() + s.steady.Len() + len(s.hidden.overdue)
}

// NextExpiry returns the earliest time of day at which a key expires, and false if none does.
func (s *Store) NextExpiry() (txn.Timestamp, bool) {
	e, ok := s.expiries.Min()
	if first, some := s.steady.Min(); some {
		if t := timeOfDay(-first.time, s.shift); !ok || t < e.time {
			return t, true
		}
	}
	return e.time, ok
}

// Due iterates over the keys that expire at or before a time of day, by expiry and then by key. The
// store must not change during the iteration. The keys remain valid.
func (s *Store) Due(until txn.Timestamp) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var hidden []*chain
		defer func() { s.setAside(hidden) }()
		fixed := s.expiries.Iter()
		defer fixed.Release()
		left, more := fixed.First(), true
		due := func(e expiry) bool {
			if e.time <= until && s.hidden.has(e.chain.key()) {
				hidden = append(hidden, e.chain)
				return true
			}
			more = e.time <= until && yield(e.chain.key())
			return more
		}
		s.steady.Scan(func(e expiry) bool {
			e.time = timeOfDay(-e.time, s.shift)
			for left && fixed.Item().before(e) && due(fixed.Item()) {
				left = fixed.Next()
			}
			return more && due(e)
		})
		for left && more && due(fixed.Item()) {
			left = fixed.Next()
		}
	}
}
