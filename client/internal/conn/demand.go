package conn

import (
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
)

const (
	// unit is the number of bytes that cost as much as a request does without them.
	unit = 1 << 10
	// entryBytes is about what the encoding adds to a key or a range.
	entryBytes = 16
	// These are the largest calls of three sizes. Large ones no longer fit a datagram.
	smallBytes, mediumBytes, largeBytes = 512, 16 << 10, 256 << 10
	// A commit is wide if it has more reads and writes than narrowKeys, at more than narrowShards.
	narrowKeys, narrowShards = 4, 2
	// noShard stands for the owner of a key that is on its way between two shards.
	noShard wire.ShardID = math.MaxUint32
)

// demand is what a call needs, and so decides its lanes.
type demand struct {
	traits
	shards []wire.ShardID // in ascending order
	cost   int            // in units, at each of them
}

// traits are what the calls of a lane have in common, besides a shard.
type traits struct {
	class   coordinator.Class // it reads, writes or deletes
	purpose purpose
	size    size
	several bool // it needs more than one shard
}

// purpose separates calls that take long for different reasons.
type purpose uint8

const (
	plain        purpose = iota
	scans                // its answer is large
	beginsUpdate         // it may wait for a reservation
	continues            // its transaction has a turn, or reads that become outdated
	awaitsIteration
	awaitsChanges
	keepsAlive // see [Call.KeepsAlive]
)

type size uint8

const (
	small size = iota
	medium
	wide // few bytes, but work and locks at many shards
	large
	huge
)

// measure sets the demand of a call, except for its class. If slots move before the call starts, it
// counts at their former owners.
func (k *Call) measure(l *slots.Layout) {
	bytes := k.findShards(l) + k.Done.AnswerBytes
	k.cost = 1 + bytes/unit
	k.several = len(k.shards) > 1
	k.purpose = k.findPurpose()
	switch work := &k.Commit.Work; {
	case bytes > largeBytes:
		k.size = huge
	case bytes > mediumBytes:
		k.size = large
	case len(k.shards) > narrowShards && len(work.Writes) > 0 && len(work.Reads)+len(work.Writes) > narrowKeys:
		k.size = wide
		k.cost += len(k.shards) - 1
	case bytes > smallBytes:
		k.size = medium
	default:
		k.size = small
	}
}

// countsAsSmall reports whether a running call, or nil, shares a lane of small calls with others.
// The size of a read is unknown until a leader has told it.
func (k *Call) countsAsSmall() bool {
	isShared := func(c claim) bool { return c.used > k.cost }
	return k != nil && k.size < large && k.Done.AnswerBytes == 0 && slices.ContainsFunc(k.claims, isShared)
}

func (k *Call) findPurpose() purpose {
	switch {
	case k.kind == Watch && k.Watch[0].Need == 0:
		return awaitsChanges
	case k.KeepsAlive:
		return keepsAlive
	case k.kind == Turn && !k.Turn.Nested:
		return awaitsIteration
	case k.kind == Turn, k.Read.Alone, k.Timestamp.Turn != 0, k.Commit.Turn != 0, len(k.Commit.Work.Reads)+len(k.Commit.Scanned) > 0:
		return continues
	case k.Read.ForUpdate:
		return beginsUpdate
	case k.kind == Scan, k.kind == Watch:
		return scans
	}
	return plain
}

// findShards sets the shards of a call, and returns the size of its keys and values.
func (k *Call) findShards(l *slots.Layout) (bytes int) {
	k.shards = k.shards[:0]
	switch k.kind {
	case Read:
		for _, key := range k.Read.Keys {
			bytes += k.addKey(l, key)
		}
	case Commit:
		bytes = k.addWork(l, &k.Commit.Work) + k.addRanges(k.Commit.Scanned)
	case Timestamp:
		k.shards = append(k.shards, k.Timestamp.Shards...)
		bytes = k.addRanges(k.Timestamp.Locks)
	case Scan:
		for i := range k.Scan.Pages {
			k.addShard(k.Scan.Pages[i].Shard)
		}
	case Watch:
		for i := range k.Watch {
			k.addShard(k.Watch[i].ID)
		}
	case Turn:
		for i := range k.Turn.Parts {
			k.addShard(k.Turn.Parts[i].Shard)
		}
	case Users:
		k.addShard(k.Users.Shard)
	case Gate:
		k.addShard(k.Gate.Shard)
	}
	return bytes
}

func (d *demand) addWork(l *slots.Layout, work *txn.Work) (bytes int) {
	for i := range work.Reads {
		bytes += d.addKey(l, work.Reads[i].Key)
	}
	for i := range work.Writes {
		w := &work.Writes[i]
		bytes += d.addKey(l, w.Key) + len(w.Value) + len(w.Old)
	}
	return bytes
}

func (d *demand) addRanges(parts []coordinator.Part) (bytes int) {
	for i := range parts {
		d.addShard(parts[i].Shard)
		for _, r := range parts[i].Work.Ranges {
			bytes += entryBytes + len(r.Start) + len(r.End)
		}
	}
	return bytes
}

func (d *demand) addKey(l *slots.Layout, key []byte) (bytes int) {
	shard, owned := l.Of(key)
	if !owned {
		shard = noShard
	}
	d.addShard(shard)
	return entryBytes + len(key)
}

func (d *demand) addShard(shard wire.ShardID) {
	if i, found := slices.BinarySearch(d.shards, shard); !found {
		d.shards = slices.Insert(d.shards, i, shard)
	}
}
