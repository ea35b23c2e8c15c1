package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"iter"

	"github.com/anodekv/anode/txn"
)

// ErrOrder is returned if versions are loaded in the wrong order.
var ErrOrder = errors.New("mvcc: versions out of order")

// ChainsFrom is like Chains, for the keys from start on.
func (r *Reader) ChainsFrom(start []byte) iter.Seq2[[]byte, []Version] {
	return func(yield func([]byte, []Version) bool) {
		var list []Version
		r.keys.ascend(start, func(chains []*chain) bool {
			prefetchChains(chains)
			for _, c := range chains {
				list = list[:0]
				for i := range c.len() {
					list = append(list, c.version(i).unpack(r.shift))
				}
				if !yield(c.key(), list) {
					return false
				}
			}
			return true
		})
	}
}

// maxReserved bounds the keys for which Reserve makes room, because corrupt data can claim any
// number.
const maxReserved = 1 << 22

// Reserve prepares a new store to load about this number of keys. It only saves time.
func (s *Store) Reserve(keys int) { s.index.reserve(min(max(keys, 0), maxReserved)) }

// Load adds the next version of another store's snapshot to a new store. Keys must be in ascending
// order, and the versions of each key from the oldest to the newest. The store copies key and
// value. Load fails with [ErrOrder] if the order is wrong, as it can be in corrupt data. Before the
// store is used, [Store.Loaded] must be called.
func (s *Store) Load(key []byte, v Version) error {
	var c *chain
	if s.loading == nil {
		s.loading = s.keys.last()
	} else {
		c = s.loading.chains[s.loading.n-1]
		if err := follows(c, key, &v); err != nil {
			return err
		}
	}
	if c != nil && bytes.Equal(key, c.key()) {
		s.supersede(c, v.At)
	} else {
		c = s.newKey(key)
		s.loading = s.keys.push(s.loading, c)
		s.index.load(c)
	}
	s.setNewest(c, s.pack(key, &v))
	return nil
}

// Loaded completes a store after the last call of Load.
func (s *Store) Loaded() {
	s.loading = nil
	s.index.build()
}

// follows returns an error if a version cannot be the next one after the last chain.
func follows(last *chain, key []byte, v *Version) error {
	switch order := bytes.Compare(key, last.key()); {
	case order > 0:
		return nil
	case order < 0:
		return fmt.Errorf("%w: key %.64q after %.64q", ErrOrder, key, last.key())
	}
	if newest := &last.newest; v.At.Compare(newest.at()) <= 0 || v.Time < newest.time {
		return fmt.Errorf("%w: key %.64q at %v after %v", ErrOrder, key, v.At, newest.at())
	}
	return nil
}

// LoadFloor sets the floor of a store that is loaded from a snapshot.
func (s *Store) LoadFloor(floor txn.Position) { s.floor = floor }

// LoadHorizon sets the horizon of a store that is loaded from a snapshot.
func (s *Store) LoadHorizon(horizon txn.Timestamp) { s.horizon = horizon }
