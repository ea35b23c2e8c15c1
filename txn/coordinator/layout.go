package coordinator

import (
	"maps"
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/slots"
)

// Slots move between shards. An operation uses the layout that is in force when it begins, and each
// request names the ownership version of its shard. If the layout turns out to be outdated, or has
// no owner for a key, the operation is suspended: it has no effect, and ends with [ResultMoved]
// when there is another layout. Meanwhile the coordinator lets its owner ask for the cluster
// metadata.

// nobody stands for the owner of a key that has none in the layout. It sorts after all shards.
const nobody = wire.ShardID(math.MaxUint32)

// noOwner is the cause of an operation for which the layout lacks an owner.
var noOwner = Cause{Group: nobody, Detail: "hash slots are moving, and no shard has taken them yet: see `anode status`"}

// moves is what the coordinator knows about moves of slots.
type moves struct {
	// followed means that the owner passes on new layouts.
	followed bool
	// suspended has the tokens of the operations that wait for news, and outdated the shards that
	// have refused their version in the layout. Both last until resumeAt, which is 0 without any.
	suspended []uint64
	outdated  []wire.ShardID
	resumeAt  wire.Time
	// askAt is the time of the next question, and pause the time before it. ask is for [Ready].
	askAt wire.Time
	pause wire.Duration
	ask   bool
	// removed are the removed shards that take part in unfinished transactions.
	removed []*shard
}

// Layout returns the layout that new operations use. At first it follows [Config.Map].
func (c *Coordinator) Layout() *slots.Layout { return c.layout }

// SetLayout replaces the layout by one that knows at least as much. [Config.Replicas] must know its
// shards. From the first call on, the owner must obey [Ready.AskMetadata], and retry operations
// after [ResultMoved]. Before, a shard whose slots have changed causes [ResultRejected].
//
// The owner must not commit a read of an earlier layout, unless [slots.Layout.KeptKey] or
// [slots.Layout.Kept] allows it.
func (c *Coordinator) SetLayout(now wire.Time, l *slots.Layout) {
	defer c.check()
	m, before := &c.moves, c.layout
	c.layout, m.followed, m.pause, m.askAt = l, true, 0, now
	c.ticks.now++
	c.ticks.layoutAt = c.ticks.now
	c.resume()
	for _, id := range slices.Sorted(maps.Keys(c.shards)) {
		shard := c.shards[id]
		if c.removed(id) && !before.Entry(id).Removed {
			c.forget(shard)
		}
	}
	// The others would be refused, but their shard may be down.
	for _, token := range slices.Sorted(maps.Keys(c.operations)) {
		switch o := c.operations[token]; {
		case o.read != nil && slices.ContainsFunc(o.read.requests, c.overtaken):
			c.endRead(o.read, Completion{Result: ResultMoved})
		case o.lookup != nil && slices.ContainsFunc(o.lookup.requests, c.overtaken):
			c.endLookup(o.lookup, Completion{Result: ResultMoved})
		case o.transaction != nil && o.transaction.stage == stageNew && !c.current(o.transaction):
			c.abandon(o.transaction, ResultMoved, Cause{})
		}
	}
	c.answerForRemoved(now)
	c.sendDue(now)
}

// AwaitLayout is for an owner that has got [slots.ErrMoving]. The result is [ResultMoved].
func (c *Coordinator) AwaitLayout(now wire.Time, token uint64) {
	if c.admit(token, c.limitFor(true).callers) {
		c.suspend(now, token, noOwner)
	}
}

func (c *Coordinator) removed(shard wire.ShardID) bool { return c.layout.Entry(shard).Removed }

// overtaken reports whether the layout makes a request useless. A watch stays with its version
// until it is refused, because it needs all changes up to the move.
func (c *Coordinator) overtaken(req *request) bool {
	versioned := req.Kind != wire.KindWatch && req.Kind != wire.KindUsers && req.Kind != wire.KindSetUser && req.Kind != wire.KindSetGate
	return c.removed(req.Shard.ID) || versioned && req.version != c.layout.Version(req.Shard.ID)
}

// current reports whether a transaction names the present versions of its participants.
func (c *Coordinator) current(t *transaction) bool {
	return !slices.ContainsFunc(t.participants, func(p participant) bool {
		return p.version != c.layout.Version(p.shard.id) || c.removed(p.shard.id)
	})
}

// unusable reports whether a transaction cannot be sent to a shard now.
func (c *Coordinator) unusable(shard wire.ShardID) bool {
	return shard == nobody || slices.Contains(c.moves.outdated, shard)
}

// suspendFor suspends a new transaction if one of its shards is unusable, and reports whether it
// has. A refused transaction would cost a log entry.
func (c *Coordinator) suspendFor(now wire.Time, token uint64, parts []Part) bool {
	for i := range parts {
		if shard := parts[i].Shard; shard == nobody {
			c.suspend(now, token, noOwner)
			return true
		} else if c.unusable(shard) {
			c.suspend(now, token, wrongShard(shard))
			return true
		}
	}
	return false
}

func wrongShard(shard wire.ShardID) Cause {
	return Cause{Group: shard, Reason: txn.ReasonWrongShard, Detail: "its hash slots have changed, and no node has named their owners yet"}
}

// suspend lets an operation without requests wait for news.
func (c *Coordinator) suspend(now wire.Time, token uint64, cause Cause) {
	c.moves.await(now)
	c.addSuspended(token, cause)
}

func (c *Coordinator) addSuspended(token uint64, cause Cause) {
	c.operations[token] = operation{suspended: &cause}
	c.moves.suspended = append(c.moves.suspended, token)
}

// await begins to ask for the cluster metadata. The pauses stay long if it has just given up
// waiting.
func (m *moves) await(now wire.Time) {
	if m.resumeAt != 0 {
		return
	}
	m.resumeAt = now.Add(times.MaxSuspended)
	if now.Sub(m.askAt) > times.MaxSuspended {
		m.pause, m.askAt = 0, now
	}
}

// refusedVersion records that a shard has a later version than the one that a request has named.
func (c *Coordinator) refusedVersion(now wire.Time, shard wire.ShardID, version wire.Op) {
	if m := &c.moves; m.followed && version == c.layout.Version(shard) && !c.unusable(shard) {
		m.outdated = append(m.outdated, shard)
		m.await(now)
	}
}

// refusedByLog reports whether a no is about the version. Every other one names a key, or the start
// of a range. It comes if the slots have changed after the leader had admitted the transaction.
func (c *Coordinator) refusedByLog(p *participant, r *txn.TxnReply) bool {
	return r.Status == txn.StatusNo && len(r.Key) == 0 && r.Failure == 0 && !p.scansFromStart && c.moves.followed
}

// completeOrSuspend completes an operation that a shard may have rejected because of its version.
// If so, and the layout still has that version, it waits for news if it may.
func (c *Coordinator) completeOrSuspend(done Completion, mayWait bool) {
	switch {
	case done.Result != ResultRejected || done.Cause.Reason != txn.ReasonWrongShard || !c.moves.followed:
		c.complete(done)
	case mayWait && c.unusable(done.Cause.Group):
		c.addSuspended(done.Token, wrongShard(done.Cause.Group))
	default:
		c.complete(Completion{Token: done.Token, Result: ResultMoved})
	}
}

// resume ends the wait for news.
func (c *Coordinator) resume() {
	m := &c.moves
	for _, token := range m.suspended {
		if cause := c.operations[token].suspended; cause != nil { // otherwise it was cancelled
			c.complete(Completion{Token: token, Result: ResultMoved, Cause: *cause})
		}
	}
	m.suspended, m.outdated, m.resumeAt = nil, nil, 0
}

func (c *Coordinator) tickMoves(now wire.Time) {
	m := &c.moves
	if m.resumeAt == 0 {
		return
	}
	if now >= m.askAt {
		m.pause = min(max(m.pause+m.pause/4, times.FirstLayoutPause), times.AskAfter)
		m.ask, m.askAt = true, now.Add(m.pause)
	}
	if now >= m.resumeAt {
		c.resume()
	}
}

// forget drops the session at a shard that is removed.
func (c *Coordinator) forget(shard *shard) {
	for len(shard.waiting) > 0 {
		c.abandon(shard.waiting[0], ResultMoved, Cause{})
	}
	if shard.opening != nil {
		c.releaseOpening(shard)
	}
	if shard.ending != nil {
		c.release(shard.ending)
	}
	shard.session, shard.ending = 0, nil
	c.moves.removed = append(c.moves.removed, shard)
}

// answerForRemoved answers the requests about transactions to shards that are removed. They had no
// records by then. Otherwise the low-water mark would never rise again.
func (c *Coordinator) answerForRemoved(now wire.Time) {
	c.moves.removed = slices.DeleteFunc(c.moves.removed, func(s *shard) bool {
		for _, seq := range slices.Sorted(maps.Keys(c.unfinished)) {
			t := c.unfinished[seq]
			if p := t.participant(s.id); p != nil && p.request != nil {
				c.onMissing(now, p, txn.StatusNone)
			} else if p != nil && p == t.last && t.probe != nil {
				t.probed(now, c, Cause{})
			}
		}
		return s.unfinished == 0
	})
}
