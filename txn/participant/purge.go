package participant

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/mvcc"
)

// One purge looks at maxPurgeVisits keys and deletes maxPurged at most, so that it takes about a
// millisecond. All replicas must use the same limits.
const maxPurgeVisits, maxPurged = 4096, 1024

// purgedTogether is the number of keys whose cache misses overlap.
const purgedTogether = 32

// purge deletes keys that have left the shard, or whose copy was given up. A row of purges walks
// the store once.
type purge struct {
	aboutSlots
	message move.Purge
}

func (c *purge) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	o := s.own.change()
	s.raiseHorizon(min(c.message.Through+1, s.clock))
	if len(o.Purging) == 0 {
		o.Purging = o.Needless(s.store.Horizon())
	}
	var keys [][]byte
	from, visits := o.PurgeFrom, 0
	o.PurgeFrom = nil
	for key := range s.store.Walk(from, nil, mvcc.Now, false) {
		if visits++; visits > maxPurgeVisits || len(keys) == maxPurged {
			o.PurgeFrom = bytes.Clone(key)
			break
		}
		if o.Purging.HasKey(key) {
			keys = append(keys, key)
		}
	}
	for part := range slices.Chunk(keys, purgedTogether) {
		s.store.Prefetch(part)
		for _, key := range part {
			s.store.Remove(key)
		}
	}
	if o.PurgeFrom == nil || len(o.Purging) == 0 {
		o.Foreign, o.Purging, o.PurgeFrom = o.Foreign.Minus(o.Purging), nil, nil
		s.slotsChanged()
	}
	return Result{Status: txn.StatusNone}
}
