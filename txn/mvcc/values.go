package mvcc

import (
	"bytes"

	"github.com/anodekv/anode/txn/mvcc/slab"
)

// A long value is in a slot, whose users are its version, the history (see [Store.Retain]) and
// snapshots. The last two become users only when the version gives up the slot. Until then it costs
// nothing to share a value.

// longValues has the long values of a store.
type longValues struct {
	slab.Heap
	// removed is the memory of the slots that only snapshots or the history use.
	removed int
	// returned has the lists of slots that snapshots no longer need. [Store.Tidy] frees them.
	returned [][][]slab.Ref
}

// freeStep is the number of returned slots that one step frees.
const freeStep = 4096

// free removes a user from a slot whose version has given it up.
func (v *longValues) free(r slab.Ref) { v.removed -= v.Free(r) }

// takeBack queues the slots that a snapshot has used.
func (v *longValues) takeBack(lists ...[]slab.Ref) {
	if len(lists) > 0 {
		v.returned = append(v.returned, lists)
	}
}

// freeReturned frees some of the returned slots.
func (v *longValues) freeReturned() {
	for work := 0; work < freeStep && len(v.returned) > 0; work++ {
		switch lists := v.returned[0]; {
		case len(lists) == 0:
			v.returned[0] = nil
			v.returned = v.returned[1:]
		case len(lists[0]) == 0:
			lists[0] = nil
			v.returned[0] = lists[1:]
		default:
			v.free(lists[0][0])
			lists[0] = lists[0][1:]
		}
	}
}

// heldSlots are the slots that one snapshot uses. They are listed by its own leaves, which never
// split or merge.
type heldSlots struct {
	lists [][]slab.Ref
	// ofLeaf has the index in lists by the number of a leaf. Nothing iterates over it.
	ofLeaf map[uint32]int
}

// untilRelease is the number of no leaf, for the slots that the snapshot never passes.
const untilRelease = ^uint32(0)

func (h *heldSlots) add(v *longValues, leaf uint32, r slab.Ref) {
	i, ok := h.ofLeaf[leaf]
	if !ok {
		i = len(h.lists)
		h.ofLeaf[leaf] = i
		h.lists = append(h.lists, nil)
	}
	h.lists[i] = append(h.lists[i], r)
	v.Share(r)
}

// pass returns the slots of a leaf.
func (h *heldSlots) pass(v *longValues, leaf uint32) {
	if i, ok := h.ofLeaf[leaf]; ok {
		v.takeBack(h.lists[i])
		h.lists[i] = nil
		delete(h.ofLeaf, leaf)
	}
}

// moveValue gives the long value of a record another slot if its slab is being emptied, and returns
// the bytes moved. No snapshot may read the record.
func (s *Store) moveValue(r record) int {
	if !r.isLong() || r.deleted() || !s.values.Leaving(r.ref()) {
		return 0
	}
	to := s.values.Copy(r.ref())
	s.discard(r)
	r.setRef(to)
	return s.slabs.Len(to)
}

// discard gives up the slot of a record. Each snapshot that may still read it keeps it until it has
// passed the key.
func (s *Store) discard(r record) {
	v := removed{at: r.at(), ref: r.ref(), length: s.slabs.Len(r.ref())}
	s.values.removed += s.slabs.Size(v.ref)
	for i := range s.held {
		h := &s.held[i]
		if v.at.Compare(h.last) <= 0 && !h.ended && bytes.Compare(r.key(), h.from) >= 0 {
			h.slots.add(&s.values, h.snapshot.leafOf(r.key()).id, v.ref)
		}
	}
	s.retainOrFree(v)
}

// Recycle ends the time in which returned values are valid, as a write does. Until then
// [Store.Tidy] cannot fill the gaps that removed versions have left, and needs new memory.
func (s *Store) Recycle() { s.values.Recycle() }
