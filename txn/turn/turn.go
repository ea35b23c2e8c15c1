// Package turn has what clients and leaders share about turns. A transaction that keeps losing asks
// the leaders for a turn at its keys. While it has the turn, they keep younger writers away.
//
// Turns only decide who goes first. They are not replicated, and validation ignores them, so a
// wrong or lost one costs only time. docs/design/concurrency.md has an example.
//
// [Policy] says when a transaction asks for a turn, and package concurrency what a leader does with
// it.
//
// A turn ends with its commit, or when the client says so, as it does when a function takes too
// long. It also ends after 250 ms of silence. An outage must not spread through turns. So a client
// does not renew a turn while one of its shards does not serve, and a leader grants none at a key
// that has been locked for 250 ms.
package turn

import (
	"cmp"
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// MaxLength bounds the time for which a transaction runs in its turn.
const MaxLength wire.Duration = times.MaxTurn

// Purpose says what a transaction does in its turn.
type Purpose = uint8

// The purposes of a [txn.TurnRequest].
const (
	// ForAttempt is a turn in which a function runs and commits.
	ForAttempt Purpose = iota + 1
	// ForCommit is a turn in which a commit is sent again.
	ForCommit
	// ForTimestamp is a turn in which a reader locks its keys for an instant.
	ForTimestamp
)

// An announcement has at most maxAnnounced writes, with maxAnnouncedBytes of keys and values.
const maxAnnounced, maxAnnouncedBytes = 256, 32 << 10

// CanAnnounce reports whether writes are few and small enough for an announcement.
func CanAnnounce(writes []txn.Write) bool {
	bytes := 0
	for i := range writes {
		bytes += len(writes[i].Key) + len(writes[i].Value)
	}
	return len(writes) <= maxAnnounced && bytes <= maxAnnouncedBytes
}

// Urgent is the rank of a Prepare without a turn, for whose locks its own client will soon wait.
const Urgent uint64 = math.MaxUint64

// Keys are the keys of a turn at one shard. Nobody else may write the Stable ones. Written are
// those that the transaction expects to write.
type Keys struct{ Stable, Written Spans }

// Excludes reports whether two turns cannot run at the same time.
func (k *Keys) Excludes(other *Keys) bool {
	return k.Stable.Overlaps(other.Written) || k.Written.Overlaps(other.Stable)
}

// Spoils returns a stable key that work writes.
func (k *Keys) Spoils(work *txn.Work) (key []byte, found bool) { return k.Stable.writtenBy(work) }

// Outdates returns a key that work has read, or the start of a range that it has scanned, where the
// turn expects to write.
func (k *Keys) Outdates(work *txn.Work) (key []byte, found bool) {
	for i := range work.Reads {
		if key := work.Reads[i].Key; k.Written.Has(key) {
			return key, true
		}
	}
	for _, r := range work.Ranges {
		if k.Written.meets(r) {
			return r.Start, true
		}
	}
	return nil, false
}

// Bars returns a key because of which work must wait for the turn. Work that locks must stay away
// from the written keys, too. So must work that has scanned: it may take the very key that the
// turn's own scan is about to find.
func (k *Keys) Bars(work *txn.Work, locks bool) (key []byte, barred bool) {
	if key, barred = k.Spoils(work); barred || len(k.Written) == 0 || !locks && len(work.Ranges) == 0 {
		return key, barred
	}
	if key, barred = k.Outdates(work); barred {
		return key, true
	}
	return k.Written.writtenBy(work)
}

// Part is the request for a turn at one shard, and its answer.
type Part struct {
	Shard wire.ShardID
	Keys
	// Granted is false if the leader knows no turns, or if a transaction in doubt has locked a key.
	// Otherwise Applied is the shard's last op, and Stable is cut to what the user may read.
	Granted bool
	Applied wire.Op
}

// Request asks for a turn at some shards.
type Request struct {
	// Rank identifies the turn, and lower ones go first. It is the time at which the transaction
	// began. All shards use the same order, so turns never wait for each other in a cycle.
	Rank    uint64
	Purpose Purpose
	Parts   []Part // in ascending order of shard
	// Length is for how long the client keeps the turn after all shards have answered.
	Length wire.Duration
	// Coarse bounds its lists by FewSpans.
	Coarse bool
	// Reads, if there are any, are keys of the only part that are read when the turn has come. They
	// make it pipelined: it may get uncommitted values, and its commit announces its own.
	Reads [][]byte
}

// At returns the part of a shard, and adds it if it is missing. It is valid until the next call.
func (r *Request) At(g wire.ShardID) *Part {
	i, found := r.search(g)
	if !found {
		r.Parts = slices.Insert(r.Parts, i, Part{Shard: g})
	}
	return &r.Parts[i]
}

// Find returns the part of a shard, or nil.
func (r *Request) Find(g wire.ShardID) *Part {
	if i, found := r.search(g); found {
		return &r.Parts[i]
	}
	return nil
}

func (r *Request) search(g wire.ShardID) (int, bool) {
	return slices.BinarySearchFunc(r.Parts, g, func(p Part, g wire.ShardID) int { return cmp.Compare(p.Shard, g) })
}

// Compact makes valid [Spans] of the ranges that were appended to the parts. The ranges of a locked
// snapshot read become locks, so they are few.
func (r *Request) Compact() {
	n := MaxSpans
	if r.Coarse || r.Purpose == ForTimestamp {
		n = FewSpans
	}
	for i := range r.Parts {
		p := &r.Parts[i]
		p.Stable, p.Written = Join(p.Stable).Coarsen(n), Join(p.Written).Coarsen(n)
	}
}

// Granted reports whether all shards have granted the turn.
func (r *Request) Granted() bool {
	return !slices.ContainsFunc(r.Parts, func(p Part) bool { return !p.Granted })
}
