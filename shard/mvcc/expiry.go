package mvcc

import (
	"bytes"
	"iter"

	"github.com/anodekv/anode/txn"
	"github.com/tidwall/btree"
)

// expiry is a key whose newest version expires. The store only keeps these keys in order. They
// keep their values until somebody deletes them.
type expiry struct {
	time  txn.Timestamp
	chain *chain
}

func newExpiries() *btree.BTreeG[expiry] {
	return btree.NewBTreeGOptions(func(a, b expiry) bool {
		return a.time < b.time || a.time == b.time && bytes.Compare(a.chain.key(), b.chain.key()) < 0
	}, btree.Options{NoLocks: true})
}

// addExpiry adds a chain if its newest version expires. It replaces another copy of the chain.
func (s *Store) addExpiry(c *chain) {
	if t := c.newest.expires(); t != 0 {
		s.expiries.Set(expiry{t, c})
		s.stats.Expiring = s.expiries.Len()
	}
}

// removeExpiry must be called before the newest version of a chain is replaced.
func (s *Store) removeExpiry(c *chain) {
	if t := c.newest.expires(); t != 0 {
		s.expiries.Delete(expiry{t, c})
		s.stats.Expiring = s.expiries.Len()
	}
}

// NextExpiry returns the earliest time at which a key expires, and false if none does.
func (s *Store) NextExpiry() (txn.Timestamp, bool) {
	e, ok := s.expiries.Min()
	return e.time, ok
}

// Due iterates over the keys that expire at or before a time, by expiry and then by key. The store
// must not change during the iteration. The keys remain valid.
func (s *Store) Due(until txn.Timestamp) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		s.expiries.Scan(func(e expiry) bool { return e.time <= until && yield(e.chain.key()) })
	}
}
