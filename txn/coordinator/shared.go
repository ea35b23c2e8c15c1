package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// These functions are for an owner that lets its callers share requests.

// sharedValues records what the answer to a shared read says about its values.
func (rd *read) sharedValues(known wire.Op, r *txn.ReadReply) {
	rd.Skipped = r.Skipped
	rd.Consistent = rd.Consistent && unchangedSince(known, r)
	if r.Applied != 0 && r.Applied.Generation() == known.Generation() {
		rd.Known = known
	}
}

// CauseOfRead returns the last obstacle that an incomplete read has met.
func (c *Coordinator) CauseOfRead(token uint64) Cause {
	if rd := c.operations[token].read; rd != nil {
		return firstCause(rd.requests)
	}
	if cause := c.operations[token].suspended; cause != nil {
		return *cause
	}
	return Cause{}
}

// IsComplete reports whether nobody waits under a token any more. Its completion may still be in
// the next [Ready].
func (c *Coordinator) IsComplete(token uint64) bool { return c.operations[token] == operation{} }

// IsFinishing reports whether a participant may still hold a transaction of this client open, and
// whether that can end without an operator: no participant has lost its data.
func (c *Coordinator) IsFinishing(id txn.ID) bool {
	t := c.unfinished[id.Seq]
	if t == nil {
		return false
	}
	for i := range t.participants {
		if t.participants[i].shard.route.Lost() {
			return false
		}
	}
	return true
}

// CauseOfTransaction returns the last obstacle of a transaction that [Coordinator.IsFinishing].
func (c *Coordinator) CauseOfTransaction(id txn.ID) Cause { return c.unfinished[id.Seq].lastCause() }

// MayMerge reports whether work, whose participants are shards, should be merged with others now.
// All shards must take merged transactions, and have a session, so that it is sent at once. Work
// that would be decided on the fast path stays alone: a merged transaction always waits for the
// logs.
func (c *Coordinator) MayMerge(now wire.Time, shards []wire.ShardID, work *txn.Work) bool {
	early := c.cfg.takesFastPath(&c.paths.commits)
	for _, id := range shards {
		if c.unusable(id) {
			return false
		}
		shard := c.shard(id)
		if !shard.ready(now, c.cfg.SessionIdle, false) || shard.route.Lost() {
			return false
		}
		early = early && shard.repliesEarly
	}
	if !early || work.Additions() > 0 {
		return true
	}
	return slices.ContainsFunc(c.split(work), func(p Part) bool {
		_, ok := c.cfg.proposalKeys().Cells(txn.ID{Client: c.cfg.Client, Seq: c.nextSeq}, &p.Work)
		return !ok
	})
}
