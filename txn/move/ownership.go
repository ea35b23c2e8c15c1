package move

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
)

// Ownership is what the log of a shard says about slots. Its lists are replaced and never changed,
// so a snapshot can share them.
type Ownership struct {
	// Version, Slots, Changed and Removed are those of [slots.Entry].
	Version wire.Op
	Slots   slots.Set
	Changed txn.Timestamp
	Removed bool
	// Changes are the latest ones, in the order of the log. None is missing that is later than
	// Forgotten.
	Changes   []Change
	Forgotten txn.Timestamp
	// Timestamp is when a client last asked for the time of a snapshot read.
	Timestamp txn.Timestamp

	Out Outgoing
	In  Incoming
	// Peers are in ascending order of shard.
	Peers []Peer

	// Foreign are the slots of all stored keys that the shard does not own. Those of Purging, a
	// part of it, have no keys left before PurgeFrom.
	Foreign, Purging slots.Set
	PurgeFrom        []byte

	// Generation is the last one in which the shard has known its slots. Surveys counts the fences
	// that other shards have raised.
	Generation wire.Generation
	Surveys    uint64

	// Added are the shards whose numbers shard 0 has given out, the last one by the op AddedAt.
	Added   []metadata.Addition
	AddedAt wire.Op
}

// Outgoing is the move of which a shard is the source. The zero value is none.
type Outgoing struct {
	// Number is the op of the first Offer, and Attempt that of the last one.
	Number, Attempt wire.Op
	Target          wire.ShardID
	Slots           slots.Set
	// Written is the last op that has written a key of the slots.
	Written wire.Op
	// Released is the op of the Release, or 0, and Time its time. Batches is how many the complete
	// copy of this attempt has, or 0 if the log does not know.
	Released wire.Op
	Time     txn.Timestamp
	Batches  uint64
}

// Incoming is the copy that a shard is receiving. The zero value is none.
type Incoming struct {
	Source  wire.ShardID
	Attempt wire.Op
	Slots   slots.Set
	// Batches counts those that are loaded.
	Batches uint64
}

// Peer is what a shard remembers about another one.
type Peer struct {
	Shard wire.ShardID
	// Taken is the Release of the last move that this shard has taken from it.
	Taken wire.Op
	// Fence is an op of the peer. Its attempts and answers up to that op no longer count.
	Fence wire.Op
}

func (o *Ownership) findPeer(g wire.ShardID) (int, bool) {
	return slices.BinarySearchFunc(o.Peers, g, func(p Peer, g wire.ShardID) int { return cmp.Compare(p.Shard, g) })
}

// Peer returns what is known about another shard.
func (o *Ownership) Peer(g wire.ShardID) Peer {
	if i, found := o.findPeer(g); found {
		return o.Peers[i]
	}
	return Peer{Shard: g}
}

// Remember raises what is known about another shard.
func (o *Ownership) Remember(p Peer) {
	o.Peers = slices.Clone(o.Peers)
	if i, found := o.findPeer(p.Shard); found {
		o.Peers[i] = Peer{p.Shard, max(p.Taken, o.Peers[i].Taken), max(p.Fence, o.Peers[i].Fence)}
	} else {
		o.Peers = slices.Insert(o.Peers, i, p)
	}
}

// Entry returns what the shard publishes.
func (o *Ownership) Entry(self wire.ShardID) slots.Entry {
	f := slots.Entry{Shard: self, Version: o.Version, Slots: o.Slots, Changed: int64(o.Changed), Removed: o.Removed}
	for _, p := range o.Peers {
		if p.Taken != 0 {
			f.Sources = append(f.Sources, slots.Source{Shard: p.Shard, Version: p.Taken})
		}
	}
	return f
}

// Moved reports whether the shard has taken part in a move.
func (o *Ownership) Moved() bool { return o.Version != 0 || len(o.Peers) > 0 }

// Released returns the slots that the shard has let go, and that their target may not have taken.
func (o *Ownership) Released() slots.Set {
	if o.Out.Released == 0 {
		return nil
	}
	return o.Out.Slots
}

// Judge says what the shard can do with a batch. A copy begins in slots without keys, continues
// without a gap, and is taken once.
func (o *Ownership) Judge(m *Load) Verdict {
	peer, same := o.Peer(m.Source), o.In.Source == m.Source && o.In.Attempt == m.Attempt
	switch {
	case m.Move <= peer.Taken:
		return Taken
	case m.Attempt <= peer.Fence:
		return Missing
	case same && m.Number < o.In.Batches:
		return Loaded
	case same && m.Number == o.In.Batches:
		return Next
	case m.Number > 0:
		return Missing
	case o.Removed || o.In.Attempt != 0 || m.Slots.Overlaps(o.Foreign) || m.Slots.Overlaps(o.Slots):
		return Busy
	}
	return Next
}

// Needless returns the foreign slots that no move needs, and no read at a time or later.
func (o *Ownership) Needless(horizon txn.Timestamp) slots.Set {
	needless := o.Foreign.Minus(o.In.Slots).Minus(o.Out.Slots)
	for c := range o.Kept(horizon) {
		needless = needless.Minus(c.Slots)
	}
	return needless
}
