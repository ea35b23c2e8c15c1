package occ

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/tidwall/btree"
)

// Set is the set of prepared transactions of one shard, with their locks. A prepared write locks
// its key. A prepared read prevents others from writing its key. A prepared range is a read of
// every key in it, present or absent.
type Set struct {
	held map[txn.ID]*txn.Work
	keys table
	// ordered has the keys that are written, so that those within a range are found without a full
	// scan. It costs more than all the rest. So it is nil until somebody asks for a range, and
	// again when the set is empty.
	ordered *btree.Map[string, *lock]
	scans   []scan
	size    txn.Size // of all that is held
}

// lock counts the reads and writes of one key by prepared transactions.
type lock struct {
	key           []byte
	hash          uint64 // of key
	next          *lock  // in its bucket
	reads, writes int32
	writer        txn.ID // the last one that locked it
}

// scan has the ranges that one prepared transaction has scanned. They do not overlap, and are in
// ascending order.
type scan struct {
	id     txn.ID
	ranges []txn.Range
}

// NewSet returns an empty set.
func NewSet() *Set { return &Set{held: map[txn.ID]*txn.Work{}, keys: newTable()} }

// Len returns the number of transactions in the set.
func (s *Set) Len() int { return len(s.held) }

// Size returns the size of all work in the set.
func (s *Set) Size() txn.Size { return s.size }

// Work returns the work of a transaction in the set, or nil.
func (s *Set) Work(id txn.ID) *txn.Work { return s.held[id] }

// IDs returns the transactions in the set, in the order of [txn.ID.Compare].
func (s *Set) IDs() []txn.ID { return slices.SortedFunc(maps.Keys(s.held), txn.ID.Compare) }

// All iterates over the transactions in the set, in no fixed order.
func (s *Set) All() iter.Seq2[txn.ID, *txn.Work] { return maps.All(s.held) }

// Lock adds a transaction. The set keeps work, which must not change until Unlock. Locking a
// transaction twice is a bug and panics, because its vote would count twice.
func (s *Set) Lock(id txn.ID, work *txn.Work) {
	if s.held[id] != nil {
		panic(fmt.Sprintf("occ: %v is locked twice", id))
	}
	s.held[id] = work
	s.size.Add(work)
	s.count(id, work, 1)
}

// Unlock removes a transaction and returns its work, or nil if it was not in the set.
func (s *Set) Unlock(id txn.ID) *txn.Work {
	work := s.held[id]
	if work != nil {
		delete(s.held, id)
		s.size.Sub(work)
		s.count(id, work, -1)
	}
	if len(s.held) == 0 {
		s.ordered = nil
	}
	return work
}

func (s *Set) count(id txn.ID, work *txn.Work, sign int32) {
	for i := range work.Reads {
		l := s.keys.getOrAdd(work.Reads[i].Key)
		l.reads += sign
		s.dropIfFree(l)
	}
	for i := range work.Writes {
		s.countWrite(id, s.keys.getOrAdd(work.Writes[i].Key), sign)
	}
	switch {
	case len(work.Ranges) == 0:
	case sign > 0:
		s.scans = append(s.scans, scan{id, disjoint(work.Ranges)})
	default:
		s.scans = slices.DeleteFunc(s.scans, func(sc scan) bool { return sc.id == id })
	}
}

func (s *Set) countWrite(id txn.ID, l *lock, sign int32) {
	if l.writes += sign; sign > 0 {
		l.writer = id
	}
	switch {
	case s.ordered == nil:
	case l.writes == 0:
		s.ordered.Delete(string(l.key))
	default:
		s.ordered.Set(string(l.key), l)
	}
	s.dropIfFree(l)
}

func (s *Set) dropIfFree(l *lock) {
	if l.reads == 0 && l.writes == 0 {
		s.keys.remove(l)
	}
}
