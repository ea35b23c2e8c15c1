package txn

import (
	"bytes"
	"cmp"
	"math"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// WatchWait is how long a leader keeps a [WatchRequest] for which it has nothing to report. A
	// client needs that long to notice that the leader is gone.
	WatchWait wire.Duration = times.WatchWait
	// MaxWatchBytes bounds the changes in a [WatchReply], unless it has a single larger one.
	MaxWatchBytes = 256 << 10
)

// Stamp is the place of a commit in the order of all commits of a cluster.
type Stamp struct {
	Time Timestamp
	// Tie orders commits with the same time. They never conflict, so any order is a serial one.
	// The Tie of a commit is neither the lowest nor the highest value.
	Tie uint32
}

// StampOf returns the stamp of a transaction that has committed at a time. Two transactions with
// the same time rarely get the same stamp. Watches show them as one commit then.
func StampOf(id ID, time Timestamp) Stamp {
	const odd = 0x9e3779b97f4a7c15 // spreads adjacent numbers
	return Stamp{time, 1 + uint32((uint64(id.Client)*odd+id.Seq)*odd>>33)}
}

// EndOf returns the stamp after all commits of a time.
func EndOf(time Timestamp) Stamp { return Stamp{time, math.MaxUint32} }

// Compare orders stamps.
func (s Stamp) Compare(other Stamp) int {
	return cmp.Or(cmp.Compare(s.Time, other.Time), cmp.Compare(s.Tie, other.Tie))
}

// Before reports whether s is earlier than another stamp.
func (s Stamp) Before(other Stamp) bool { return s.Compare(other) < 0 }

// Change is what a commit did to one key.
type Change struct {
	Stamp      Stamp
	Key, Value []byte
	Deleted    bool
	// Expired means that the key was deleted because its time had come.
	Expired bool
	// Expires is when the new value expires, or 0.
	Expires Timestamp
	// Versioned means that the time of the stamp is the version of the new value. That is false of
	// a sum that a later part of its merged transaction has replaced.
	Versioned bool
}

// Size returns at least the number of bytes that a change takes in a reply.
func (c *Change) Size() int {
	const overhead = 40
	return overhead + len(c.Key) + len(c.Value)
}

// Selection says which changes a watch shows.
type Selection struct {
	Prefix   []byte
	Reserved bool // includes keys that begin with [topology.ReservedByte]
	KeysOnly bool // leaves out the values
	Exact    bool // selects only the key Prefix
}

// Covers reports whether the changes of a key are selected.
func (s *Selection) Covers(key []byte) bool {
	return bytes.HasPrefix(key, s.Prefix) && (!s.Exact || len(key) == len(s.Prefix)) &&
		(s.Reserved || len(key) > 0 && key[0] != topology.ReservedByte)
}

// Slots returns the hash slots that the selected keys can have.
func (s *Selection) Slots() slots.Set {
	if s.Exact {
		return slots.OfKey(s.Prefix)
	}
	return slots.OfPrefix(s.Prefix)
}

// WatchRequest asks a leader for the changes after a stamp. The leader answers when it has some,
// when it has resolved the timestamp Need, or after [WatchWait].
type WatchRequest struct {
	// Nonce identifies the request. The reply echoes it.
	Nonce uint64
	// Watch identifies the watch at its client. A request replaces an earlier one that still waits.
	Watch  uint64
	Select Selection
	After  Stamp
	// Skip is how many changes after After the client has already. They are the beginning of a
	// commit that did not fit into the last reply.
	Skip uint32
	// Need, if not 0, is a time that the shard is to settle. The leader moves the clock there.
	Need Timestamp
	// Ownership is the same as in [Envelope].
	Ownership wire.Op
	// Wait asks for a longer wait than [WatchWait].
	Wait wire.Duration
}

// Patience returns how long a leader keeps the request if it has nothing to report.
func (r *WatchRequest) Patience() wire.Duration {
	return min(max(r.Wait, WatchWait), times.MaxWatchWait)
}

// WatchReply answers a [WatchRequest].
type WatchReply struct {
	Nonce      uint64
	Generation wire.Generation
	// Changes are in the order of their stamps.
	Changes []Change
	// Through is the stamp up to which the client now has all selected changes that the shard will
	// ever have. Changes with a later stamp are the beginning of the next commit.
	Through Stamp
	// More means that the client should ask again at once. Usually the reply ends before the
	// resolved timestamp.
	More bool
	// Stall, unless its Reason is 0, is what a read is told about the lock that stalls the watch.
	Stall Refusal
}

// Message bodies.
var (
	WatchRequestBody = wire.DefineWithTail[WatchRequest](wire.KindWatch, 2)
	WatchReplyBody   = wire.Define[WatchReply](wire.KindWatchReply)
)
