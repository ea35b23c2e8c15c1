package leader

import (
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// Under overload most coordinators are late, because their messages and their processes wait in
// queues. To recover their transactions would double the work. So a leader learns how long
// coordinators take, and leaves them that time, unless a request waits for their writes.

const (
	// maxLateness bounds what one coordinator counts for.
	maxLateness = 4 * wire.Second
	// lateWeight is the divisor of the share that one coordinator has in the average.
	lateWeight = 32
	// lateFactor allows for the variation.
	lateFactor = 4
)

// lateness is the average time from a vote to the outcome from its coordinator.
type lateness struct {
	average wire.Duration
	at      wire.Time // of the last outcome
	// votedAt is about the transactions that were settled without their coordinators.
	votedAt map[txn.ID]wire.Time
}

func (c *lateness) settled(id txn.ID, votedAt wire.Time) {
	if c.votedAt == nil || len(c.votedAt) == maxPrepared {
		c.votedAt = map[txn.ID]wire.Time{}
	}
	c.votedAt[id] = votedAt
}

func (c *lateness) add(now wire.Time, took wire.Duration) {
	if now.Sub(c.at) > maxLateness {
		c.average = 0
	}
	c.average, c.at = c.average+(min(took, maxLateness)-c.average)/lateWeight, now
}

// allowed returns for how long a coordinator may be silent if nobody waits for it.
func (c *lateness) allowed(now wire.Time) wire.Duration {
	if now.Sub(c.at) > maxLateness {
		return 0
	}
	return min(lateFactor*c.average, maxLateness)
}

// hearOutcome records a client's request that ends a transaction, also if that comes too late.
func (l *Leader) hearOutcome(from sender, r *request) {
	if !from.isClient() || r.kind != wire.KindCommit && r.kind != wire.KindAbort && r.kind != wire.KindResolve {
		return
	}
	h, prepared := l.debts.holders[r.id()]
	if r.kind != wire.KindResolve || !prepared { // otherwise it is a reminder
		l.debts.ends(from.Addr, r.id().Client)
	}
	c := &l.recovery.lateness
	if votedAt, settled := c.votedAt[r.id()]; settled {
		delete(c.votedAt, r.id())
		c.add(l.now, l.now.Sub(votedAt))
	} else if h.host.IsValid() && r.kind == wire.KindCommit {
		c.add(l.now, l.now.Sub(h.since))
	}
}
