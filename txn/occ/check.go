package occ

import (
	"math"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc"
)

// Check reports whether work, of transaction id, may be ordered now: everything that it has read is
// still valid, and it conflicts with no other prepared transaction. If not, key is a key that
// caused the failure. The result depends only on the arguments and the set.
func (s *Set) Check(store *mvcc.Store, id txn.ID, work *txn.Work) (ok bool, key []byte) {
	if ok, key := Holds(store, work); !ok {
		return false, key
	}
	key, blocked := s.Blocker(id, work)
	return !blocked, key
}

// Holds reports whether everything that work has read is still valid in the store. Once it has
// failed it fails for ever, whatever happens to the locks, unless the store is older than a read.
// So it leaves out requirements, which the holder of a lock can make true.
func Holds(store *mvcc.Store, work *txn.Work) (ok bool, key []byte) {
	for i := range work.Reads {
		if r := &work.Reads[i]; !r.IsRequirement() && !readHolds(store, r) {
			return false, r.Key
		}
	}
	return rangesHold(store, work.Ranges)
}

// readHolds validates one read. A version that was read must still be the newest one. A key that
// was absent must not have been written since, and the position of the read must not be below the
// floor, where a key may have existed without a trace.
func readHolds(store *mvcc.Store, r *txn.Read) bool {
	v, ok := store.Latest(r.Key)
	if r.Found {
		return ok && !v.Deleted && v.At == r.At
	}
	if ok && (!v.Deleted || v.At.Compare(r.At) > 0) {
		return false
	}
	return r.At.Compare(store.Floor()) >= 0
}

// rangesHold reports whether no range has changed since it was scanned. Tombstones are changes,
// too.
func rangesHold(store *mvcc.Store, ranges []txn.Range) (ok bool, key []byte) {
	for i := range ranges {
		if ranges[i].At.Compare(store.Floor()) < 0 {
			return false, ranges[i].Start
		}
	}
	for _, r := range disjoint(ranges) {
		if r.At == txn.After(math.MaxUint64) { // it only locks, and may be the whole shard
			continue
		}
		if key, changed := store.ChangedIn(r.Start, r.End, r.At); changed {
			return false, key
		}
	}
	return true, nil
}
