package replica

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// processorClock measures the processor time of the process. It tells a replica that is late for
// its work from one that could not run.
type processorClock struct {
	read func() wire.Duration // nil in virtual time, where work takes none
	at   wire.Time
	used wire.Duration
}

// since returns the time that was used since the last reading, or 0 if that was less than a tick
// ago.
func (c *processorClock) since(now wire.Time) wire.Duration {
	if c.read == nil || now.Sub(c.at) < times.TickEvery {
		return 0
	}
	before := c.used
	c.at, c.used = now, c.read()
	return c.used - before
}

// reportLate tells the engine if it has missed its deadline, because the machine is busy, the last
// iteration took long, or the replica has paused.
func (r *Replica) reportLate(t Instant) {
	used := r.processor.since(t.Now)
	if by := t.Now.Sub(r.dueAt); r.dueAt != 0 && by > times.TickEvery {
		r.engine.Late(t, by)
		r.fitness.Late(by, used)
	}
	r.dueAt = 0
}
