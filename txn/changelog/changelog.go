package changelog

import (
	"cmp"
	"math"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

const (
	// DefaultBytes is the default limit of a history.
	DefaultBytes = 16 << 20
	// unwatchedBytes is the limit until the shard is watched for the first time. It bridges the
	// time from a stamp to the first watch, and costs clusters without watches next to nothing.
	unwatchedBytes = 1 << 20
	// blockBytes bounds a block, unless it has a single change. A small history has smaller blocks,
	// so that there are minBlocks.
	blockBytes = 16 << 10
	minBlocks  = 8
)

// History has the latest changes of a shard. Use [New] to make one.
type History struct {
	limit   int64
	watched bool
	// Invariant: blocks have every applied change whose time is later than forgotten.
	blocks    []block
	forgotten txn.Timestamp
	bytes     int64 // of all blocks
	added     int64 // the offset of the next change
	snapshots uint64
	pool      pool
	// newest is the commit of the last change, and largest the largest one that is still complete.
	newest, largest commit
}

// commit is the size of the changes with one time.
type commit struct {
	time  txn.Timestamp
	bytes int64
}

// New returns an empty history that keeps so many bytes. 0 means [DefaultBytes].
func New(limit int64) *History {
	return &History{limit: cmp.Or(limit, DefaultBytes)}
}

// Limit returns how many bytes the history keeps when it is watched.
func (h *History) Limit() int64 { return h.limit }

// SetLimit replaces the limit, which must be positive, and forgets what exceeds it.
func (h *History) SetLimit(limit int64) {
	h.limit = limit
	h.trim()
}

// Bytes returns the size of all changes.
func (h *History) Bytes() int64 { return h.bytes }

// Watched reports whether [History.SetWatched] was called.
func (h *History) Watched() bool { return h.watched }

// SetWatched lets the history grow to its limit.
func (h *History) SetWatched() { h.watched = true }

// Forgotten returns the time up to which changes may be missing.
func (h *History) Forgotten() txn.Timestamp { return h.forgotten }

// Reset forgets all changes. The history is complete after a time.
func (h *History) Reset(after txn.Timestamp) {
	h.blocks, h.bytes, h.forgotten = nil, 0, after
	h.newest, h.largest = commit{}, commit{}
	h.added++ // so each cursor is before what is left
}

// Add adds a change that an op has made. It does not copy a value of at least
// [mvcc.RetainedBytes]. That must not change until [History.FirstShared] is after op, and all
// snapshots from the time before are released.
func (h *History) Add(op wire.Op, c *txn.Change) {
	if n := len(h.blocks); n == 0 {
		h.begin(op, Block{})
	} else if last := &h.blocks[n-1]; last.bytes+sizeOf(c) > min(blockBytes, h.limit/minBlocks) {
		h.begin(op, h.pool.get(len(last.Text)))
	}
	b := &h.blocks[len(h.blocks)-1]
	b.add(c)
	h.count(b, c)
	h.trim()
}

// count counts a change of the last block.
func (h *History) count(b *block, c *txn.Change) {
	size := b.count(c)
	h.added += size
	if h.bytes += size; h.newest.time != c.Stamp.Time {
		h.newest = commit{time: c.Stamp.Time}
	}
	if h.newest.bytes += size; h.newest.bytes >= h.largest.bytes {
		h.largest = h.newest
	}
}

// FirstShared returns the first op whose long values the history may still use.
func (h *History) FirstShared() wire.Op {
	if len(h.blocks) == 0 {
		return math.MaxUint64
	}
	return h.blocks[0].first
}

// begin adds a block.
func (h *History) begin(op wire.Op, memory Block) {
	high := h.forgotten
	if n := len(h.blocks); n > 0 {
		high = h.blocks[n-1].high
	}
	h.blocks = append(h.blocks, block{Block: memory, low: never, high: high, offset: h.added, first: op, age: h.snapshots})
}

// room returns how many bytes the history may have. One large commit comes on top of the limit.
// Otherwise it could displace its own beginning, and so end every watch of the shard.
func (h *History) room() int64 {
	if !h.watched {
		return min(h.limit, unwatchedBytes)
	}
	if h.largest.time <= h.forgotten {
		h.largest = h.newest
	}
	if h.largest.bytes <= txn.BasicValueBytes {
		return h.limit
	}
	return h.limit + h.largest.bytes
}

// trim forgets the oldest blocks that exceed the limit. It keeps the last one.
func (h *History) trim() {
	for h.bytes > h.room() && len(h.blocks) > 1 {
		b := &h.blocks[0]
		h.forgotten = b.high
		h.bytes -= b.bytes
		if b.age == h.snapshots { // no snapshot shares it
			h.pool.put(b.Block)
		}
		*b = block{}
		h.blocks = h.blocks[1:]
	}
}
