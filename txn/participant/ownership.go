package participant

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/slots"
)

// ownership is the state of the shard's slots. Below [feature.Slots] it is that of the bootstrap.
type ownership struct {
	move.Ownership
	sum uint64 // its digest, or 0 if that has to be computed
	// written are the keys of the outgoing move that the last entry has written.
	written []move.Written
}

// change returns the state for a command that may change it.
func (o *ownership) change() *move.Ownership {
	o.sum = 0
	return &o.Ownership
}

// noteWrites records the writes of an op that the target of a move has to get.
func (o *ownership) noteWrites(op wire.Op, writes []txn.Write) {
	for i := range writes {
		if w := &writes[i]; o.Out.Slots.HasKey(w.Key) {
			o.change().Out.Written = op
			o.written = append(o.written, move.Written{Key: string(w.Key), ValueBytes: len(w.Value)})
		}
	}
}

// noteTimestamp records an empty transaction. With one, a client begins a snapshot read.
func (s *State) noteTimestamp(w *txn.Work) {
	if w.Empty() && !meaning(s.level).hasFixedSlots() {
		s.own.change().Timestamp = s.clock
	}
}

func (r *Reader) ownershipDigest() uint64 {
	if !meaning(r.level).hasFixedSlots() && r.own.sum == 0 {
		r.own.sum = r.own.Digest()
	}
	return r.own.sum
}

// ownershipItem returns what a snapshot has of the slots.
func (r *Reader) ownershipItem() *move.Ownership {
	if meaning(r.level).hasFixedSlots() {
		return nil
	}
	return new(r.own.Ownership)
}

// slotsChanged must follow each change of the owned or the foreign slots.
func (s *State) slotsChanged() {
	if s.own.Forgotten != 0 {
		s.raiseHorizon(s.own.Forgotten + 1)
	}
	if len(s.own.Foreign) == 0 {
		s.store.Hide(nil)
	} else {
		s.store.Hide(s.own.Foreign.HasKey)
	}
}

func (s *State) raiseHorizon(to txn.Timestamp) { s.store.LoadHorizon(max(s.store.Horizon(), to)) }

// Ownership returns the state of the shard's slots. The caller must only read it.
func (r *Reader) Ownership() *move.Ownership { return &r.own.Ownership }

// Ownership describes which slots the state owns. It is known when the head has arrived.
func (g *Staging) Ownership() *move.Ownership { return g.state.Ownership() }

// SlotsInDoubt reports whether a shard at a level and in a generation has lost data, and does not
// know yet whether slots have left it.
func SlotsInDoubt(o *move.Ownership, level wire.Level, generation wire.Generation) bool {
	return !meaning(level).hasFixedSlots() && o.Generation != generation
}

// Written returns the keys of the outgoing move that the last entry has written.
func (r *Reader) Written() []move.Written { return r.own.written }

// RestoreCold is [State.RestoreCopy] for a copy with every entry that f+1 disks have held. Nobody
// has acted on a later change of the slots, so the shard still knows them. Nor has anybody acted
// on a later withdrawal, so the votes stay as they are.
func (s *State) RestoreCold(op wire.Op, merged [][]byte) {
	sure := !meaning(s.level).hasFixedSlots() && s.own.Generation == s.generation
	s.beginWithCopy(op, merged)
	if sure {
		s.own.change().Generation = s.generation
	}
}

// OwnershipOf returns the ownership version that a transaction names.
func OwnershipOf(t Transaction) wire.Op {
	if p, ok := t.(*Prepare); ok {
		return p.Message.Ownership
	}
	return t.(*Submit).Message.Ownership
}

// Misdirected reports whether a transaction names another version than the shard's, or has a key of
// another shard. It is then voted down. At version 0 the decoder has checked the keys.
func (r *Reader) Misdirected(t Transaction) bool {
	version := OwnershipOf(t)
	if version|r.own.Version == 0 || meaning(r.level).hasFixedSlots() {
		return false
	}
	return version != r.own.Version || !r.Owns(t.Work())
}

// Owns reports whether the shard owns all keys of some work.
func (r *Reader) Owns(w *txn.Work) bool {
	return !slices.ContainsFunc(w.Reads, func(x txn.Read) bool { return !r.own.Slots.HasKey(x.Key) }) &&
		!slices.ContainsFunc(w.Writes, func(x txn.Write) bool { return !r.own.Slots.HasKey(x.Key) })
}

// PreparedIn returns the prepared transactions that may have locks in some slots, in no order.
func (r *Reader) PreparedIn(set slots.Set) (ids []txn.ID) {
	for id, work := range r.locks.All() {
		if move.Touches(work, set) {
			ids = append(ids, id)
		}
	}
	return ids
}

// aboutSlots is part of the commands that need [feature.Slots].
type aboutSlots struct{ wholeShard }

func (aboutSlots) needsSlotsLevel() {}

func checkSlots(set slots.Set) *txn.Refusal {
	if !set.Valid() {
		return Malformed("the ranges of slots are not in order")
	}
	return nil
}
