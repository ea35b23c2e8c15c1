package txn

import (
	"cmp"
	"fmt"
	"math"

	"github.com/anodekv/anode/internal/wire"
)

// ClientID identifies a client session. Clients choose it at random (64 bits) and never reuse it.
type ClientID uint64

// ID identifies a transaction. A retry after a timeout has the same ID, so that the transaction is
// executed exactly once. A retry after a conflict has a new one.
type ID struct {
	Client ClientID
	Seq    uint64
}

func (id ID) String() string { return fmt.Sprintf("%016x.%d", uint64(id.Client), id.Seq) }

// Compare orders IDs by client, then by sequence number. The order has no meaning, but makes
// iterations deterministic.
func (id ID) Compare(other ID) int {
	if c := cmp.Compare(id.Client, other.Client); c != 0 {
		return c
	}
	return cmp.Compare(id.Seq, other.Seq)
}

// Position is a point in a shard's history: the command with this index in the batch of this op.
// The zero Position is before all others.
type Position struct {
	Op    wire.Op
	Index uint32
}

// After returns the position after every command of op and before the next op. Reads are executed
// there.
func After(op wire.Op) Position { return Position{op, math.MaxUint32} }

// Compare orders the positions of one shard in log order.
func (p Position) Compare(q Position) int {
	if c := cmp.Compare(p.Op, q.Op); c != 0 {
		return c
	}
	return cmp.Compare(p.Index, q.Index)
}

func (p Position) String() string {
	if p.Index == math.MaxUint32 {
		return fmt.Sprintf("%d.", p.Op)
	}
	return fmt.Sprintf("%d.%d", p.Op, p.Index)
}

// Timestamp is a commit timestamp in nanoseconds since the Unix epoch. A leader proposes it, and
// the log makes it monotone. Timestamps of different shards are comparable.
type Timestamp int64

// Read records the read of one key: the position at which its value was written, or at which it was
// absent. It can also be a requirement, see [Require].
type Read struct {
	Key   []byte
	Found bool
	At    Position
}

// Range records a scan of every key k with Start <= k < End at a position. An empty End means no
// upper bound.
type Range struct {
	Start, End []byte
	At         Position
}

// Covers reports whether the range contains key.
func (r Range) Covers(key []byte) bool {
	return string(key) >= string(r.Start) && (len(r.End) == 0 || string(key) < string(r.End))
}

// Write changes one key. Op says how. If a transaction writes a key several times, the last write
// counts, and all operations see what the key held before the transaction.
type Write struct {
	Key    []byte
	Value  []byte
	Delete bool
	Op     Operation
	Old    []byte // see [OpIfEqual] and [OpAddWithin]
	// Expiry is the expiry of the new value. [OpAdd] and [OpAppend] keep the key's expiry instead,
	// but OpAdd gives this one to a key that it creates.
	Expiry Expiry
}

// Work is the part of a transaction for one shard.
type Work struct {
	Reads  []Read
	Ranges []Range
	Writes []Write
}

// Empty reports whether there are no reads, ranges and writes.
func (w *Work) Empty() bool { return len(w.Reads)+len(w.Ranges)+len(w.Writes) == 0 }
