package paxos

import "github.com/anodekv/anode/paxos/wire"

// Log trimming. Applied entries are part of the state. Some are kept for replicas that lag a
// little, because to send them is cheaper than to send a snapshot. Entries that are not applied are
// never dropped.

const (
	// pinFactor is how many times longer than usual the log may become while a replica lags or
	// receives a snapshot. In bytes, the log may always become as long as Limits.PinBytes. A
	// replica that is slower than that needs a new snapshot.
	pinFactor = 8
	// pinElections is the number of election timeouts after which a silent receiver loses its pin.
	pinElections = 20
	// lagElections is the same for a follower that lags. One whose journal is full is silent for
	// some time.
	lagElections = 5
	// lagEntryBytes is the least average size of the entries that are kept for such a follower. A
	// burst has a limited number of entries, so with smaller ones a snapshot is faster.
	lagEntryBytes = 4 << 10
	// entryOverhead is the approximate memory of an entry besides its body.
	entryOverhead = 48
)

// pins holds, for each receiver of a snapshot, the op after which the log is kept for it. A
// snapshot is useless without the entries that follow it.
type pins [wire.MaxReplicas]struct {
	op    Op
	until Time
	// throttles means that the leader slows down for this snapshot. It does not for one that begins
	// before futileUntil.
	throttles   bool
	futileUntil Time
}

// pin keeps the log after op for a replica, for a limited time.
func (c *Core) pin(r ReplicaID, op Op) {
	p := &c.pins[r]
	if op != p.op || p.until <= c.now {
		p.throttles = c.now >= p.futileUntil
	}
	p.op, p.until = op, c.now.Add(pinElections*c.cfg.Timing.Election)
}

// repin extends the pin of a replica, if it has one.
func (c *Core) repin(r ReplicaID) {
	if p := &c.pins[r]; p.until > c.now {
		c.pin(r, p.op)
	}
}

// keepsLogFor reports whether the log may exceed Limits.KeepBytes for a follower, to spare it a
// snapshot. With large values that limit is reached after a lag of some milliseconds.
func (c *Core) keepsLogFor(f *progress) bool {
	return f.acked >= c.log.base && f.acked+Op(c.cfg.Limits.KeepEntries) >= c.delivered &&
		c.kept >= int(c.delivered-c.log.base)*lagEntryBytes &&
		c.now.Sub(f.heard) <= lagElections*c.cfg.Timing.Election
}

// pinned returns the lowest op after which the log is kept for another replica.
func (c *Core) pinned() Op {
	op := c.delivered
	for _, r := range c.members.all() {
		p, f := &c.pins[r], &c.lead.followers[r]
		follows := c.leads() && f.known
		if follows && c.keepsLogFor(f) {
			op = min(op, f.acked)
		}
		if p.until <= c.now {
			continue
		}
		if follows {
			p.op = max(p.op, f.acked) // it has received the entries up to there
		}
		op = min(op, p.op)
	}
	return op
}

// trim drops the oldest applied entries until the log is short enough.
func (c *Core) trim() {
	l, limit := &c.log, c.delivered
	if !c.tooLong(1, 0) {
		return
	}
	pinned := c.pinned()
	n := 0
	for base := l.base; base < limit && c.tooLong(1, 0) && (base < pinned || c.tooLong(pinFactor, c.cfg.Limits.PinBytes)); base++ {
		c.kept -= len(l.bodies[n]) + entryOverhead
		l.bodies[n] = nil
		n++
		l.base++
	}
	l.bodies = l.bodies[n:]
	l.pages.drop(l.base)
	c.stopThrottlingForLostSnapshots()
}

// tooLong reports whether the applied part of the log exceeds factor times its limits. It may
// always take the given number of bytes.
func (c *Core) tooLong(factor, bytes int) bool {
	l, applied := &c.cfg.Limits, c.delivered
	return c.kept > max(factor*l.KeepBytes, bytes) || int(applied-c.log.base) > factor*l.KeepEntries
}

// KeptBytes returns the memory of the applied entries that the log still holds.
func (c *Core) KeptBytes() int { return c.kept }
