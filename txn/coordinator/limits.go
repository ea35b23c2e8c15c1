package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/twopc"
)

// Defaults of a [Config].
const (
	// defaultMaxOpen bounds the waiting callers and the unfinished transactions.
	defaultMaxOpen = 4096
	// defaultMaxSpan bounds how far sequence numbers run ahead of the low-water mark. The client
	// remembers every transaction above the mark, finished or not.
	defaultMaxSpan = 1 << 16
	// defaultMaxRecords is what shards accept. A request beyond it would be refused again and
	// again: it carries the mark with which it was first sent, and a shard learns of a higher one
	// only from another request.
	defaultMaxRecords = twopc.MaxRecords
)

// reserve is how far transactions that only delete may exceed the limits of this client. Somebody
// who deletes wants to free what is exhausted.
const reserve = 64

// maxOutcomes bounds the outcomes that are kept of transactions whose callers did not get them.
const maxOutcomes = 1024

// limits apply to one new operation.
type limits struct {
	callers int // that wait for a completion
	open    int // unfinished transactions
	span    int // sequence numbers above the low-water mark
	records int // transactions above the mark at one shard
}

// limitFor returns the limits for a transaction, or for a read. They are higher for one that only
// deletes.
func (c *Coordinator) limitFor(deletesOnly bool) limits {
	extra := 0
	if deletesOnly {
		extra = reserve
	}
	aside := min(c.aside, c.cfg.MaxSpan) // they must not take the places of those at other shards
	return limits{
		callers: c.cfg.MaxOpen + extra, open: c.cfg.MaxOpen + extra + aside,
		span: c.cfg.MaxSpan + extra, records: c.cfg.MaxRecords + extra,
	}
}

// Class says which limits apply to an operation.
type Class uint8

// The classes of operations, and their number.
const (
	ClassRead   Class = iota // it writes nothing
	ClassWrite               // a transaction with writes
	ClassDelete              // it may use the reserve, as [Coordinator.Timestamp] does
	Classes
)

// ClassOf returns the class of a commit.
func (c *Coordinator) ClassOf(work *txn.Work, scanned []Part) Class {
	if !work.NeedsLog() {
		return ClassRead
	}
	if len(work.Writes) > 0 && work.Writes[0].Delete && len(scanned) == 0 && twopc.DeletesOnly(work) {
		if _, ok := c.onlyShard(work); ok {
			return ClassDelete
		}
	}
	return ClassWrite
}

// HasRoom reports whether an operation that begins now stays within the limits of this client,
// whichever shards it uses. A caller that waits for this avoids [ResultOverloaded]. While the
// low-water mark is stuck, waiting does not help. HasRoom then lets transactions begin, and each
// meets the limits of its own participants.
func (c *Coordinator) HasRoom(now wire.Time, class Class) bool {
	limit, unsent := c.limitFor(class == ClassDelete), c.awaitingSession
	switch {
	case len(c.operations) >= limit.callers:
		return false
	case class == ClassRead, c.launched.stuck(now, times.StuckAfter):
		return true
	case len(c.unfinished)+unsent >= limit.open, c.nextSeq-c.lowWaterMark()+uint64(unsent) >= uint64(limit.span):
		return false
	case c.launched.len()+unsent < limit.records:
		return true
	}
	for _, shard := range c.shards {
		if shard.records+unsent >= limit.records {
			return false
		}
	}
	return true
}

// MakeRoom is [Coordinator.HasRoom] for an operation at some shards, of which there must be one.
// It sets aside the late transactions of other shards that are in the way. Without room, it returns
// the shard to wait for. Nobody waits for a shard that has lost its data: the operation fails.
func (c *Coordinator) MakeRoom(now wire.Time, class Class, shards []wire.ShardID) (at wire.ShardID, ok bool) {
	limit := c.limitFor(class == ClassDelete)
	if len(c.operations) >= limit.callers {
		return shards[0], false
	}
	if class == ClassRead {
		return 0, true
	}
	for _, id := range shards {
		if c.aside == 0 || c.shards[id] == nil {
			continue
		}
		if p := c.shards[id].aside.blocker(); p != nil {
			p.stopDeferring(now, c)
			return id, p.shard.route.Lost()
		}
	}
	if _, full := limit.reached(c, shards); !full {
		return 0, true
	}
	blocker := c.setAside(now, times.LateAfter, func(shard wire.ShardID) bool { return slices.Contains(shards, shard) })
	at, full := limit.reached(c, shards)
	if full && blocker != nil {
		return blocker.shard.id, blocker.shard.route.Lost()
	}
	return at, !full
}

// reached returns one of some shards at which a further transaction would exceed the limits.
func (l limits) reached(c *Coordinator, shards []wire.ShardID) (at wire.ShardID, full bool) {
	unsent := c.awaitingSession
	if len(c.unfinished)+unsent >= l.open || c.nextSeq-c.lowWaterMark() >= uint64(l.span) {
		return shards[0], true
	}
	if c.launched.len()+unsent < l.records {
		return 0, false
	}
	for _, id := range shards {
		if shard := c.shards[id]; shard != nil && shard.records+len(shard.waiting) >= l.records {
			return id, true
		}
	}
	return 0, false
}

// StuckAt returns the [route.Shard.Stuck] of a shard.
func (c *Coordinator) StuckAt(now wire.Time, id wire.ShardID) wire.Duration {
	if shard := c.shards[id]; shard != nil {
		return shard.route.Stuck(now)
	}
	return 0
}

// stuck reports whether the oldest unfinished transaction has taken some time, or cannot end.
func (q *txnQueue) stuck(now wire.Time, after wire.Duration) bool {
	if q.len() == 0 {
		return false
	}
	t := q.first()
	for i := range t.participants {
		if t.participants[i].shard.route.Lost() {
			return true
		}
	}
	return now.Sub(t.begun) >= after
}

// Congestion calls the same method of [route.Sender].
func (c *Coordinator) Congestion() wire.Duration { return c.sender.Congestion() }
