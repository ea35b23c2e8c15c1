package recovery

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
)

// Under overload most coordinators are late, because their messages and their processes wait in
// queues. To recover their transactions would double the work. So a leader learns how long
// coordinators take, and leaves them that time, unless a request waits for their writes.

const (
	// LateWeight is the divisor of the share that one coordinator has in the average.
	LateWeight = 32
	// lateFactor allows for the variation.
	lateFactor = 4
	// maxSettled bounds the settled transactions that are remembered.
	maxSettled = 1 << 14
)

// lateness is the average time from a vote to the outcome from its coordinator.
type lateness struct {
	average wire.Duration
	at      wire.Time // of the last outcome
	// votedAt is about the transactions that were settled without their coordinators.
	votedAt map[txn.ID]wire.Time
}

func (c *lateness) settled(id txn.ID, votedAt wire.Time) {
	if c.votedAt == nil || len(c.votedAt) == maxSettled {
		c.votedAt = map[txn.ID]wire.Time{}
	}
	c.votedAt[id] = votedAt
}

func (c *lateness) add(now wire.Time, took wire.Duration) {
	if now.Sub(c.at) > times.MaxLateness {
		c.average = 0
	}
	c.average, c.at = c.average+(min(took, times.MaxLateness)-c.average)/LateWeight, now
}

// allowed returns for how long a coordinator may be silent if nobody waits for it.
func (c *lateness) allowed(now wire.Time) wire.Duration {
	if now.Sub(c.at) > times.MaxLateness {
		return 0
	}
	return min(lateFactor*c.average, times.MaxLateness)
}

// hearOutcome records a client's request that ends a transaction, also if that comes too late.
func (r *Recovery) hearOutcome(now wire.Time, from wire.Addr, kind wire.Kind, id txn.ID) {
	if kind != wire.KindCommit && kind != wire.KindAbort && kind != wire.KindResolve {
		return
	}
	h, prepared := r.debts.holders[id]
	if kind != wire.KindResolve || !prepared { // otherwise it is a reminder
		r.debts.ends(from, id.Client)
	}
	c := &r.lateness
	if votedAt, settled := c.votedAt[id]; settled {
		delete(c.votedAt, id)
		c.add(now, now.Sub(votedAt))
	} else if h.Host.IsValid() && kind == wire.KindCommit {
		c.add(now, now.Sub(h.Since))
	}
}
