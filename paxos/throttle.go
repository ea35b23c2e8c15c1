package paxos

import "github.com/anodekv/anode/paxos/wire"

const (
	// throttledBytes is what a throttled leader logs in a millisecond. A replica that lacks large
	// entries is sent paceBytes in the same time, so it catches up.
	throttledBytes = paceBytes / 2
	// throttleFactor is how many times longer than usual the log is when the throttle starts.
	throttleFactor = 2
	// throttleHeartbeats is for how many heartbeats it lasts after the replica has caught up.
	throttleHeartbeats = 3
	// futileElections is for how many election timeouts the leader does not throttle for a receiver
	// whose snapshot was too slow even with the throttle.
	futileElections = 200
)

// throttle limits how fast a leader's log grows while another replica catches up. Under a load of
// large values that one would otherwise receive one snapshot after another.
type throttle struct {
	until Time // when it ends
	next  Time // the earliest time for the next entry
}

// holds reports whether the next entry must wait.
func (t *throttle) holds(now Time) bool { return now < t.resumeAt() }

func (t *throttle) resumeAt() Time { return min(t.next, t.until) }

// delayNext delays the entry that follows one of this size. A leader that wakes up late makes up
// for at most one heartbeat.
func (c *Core) delayNext(bytes int) {
	if t := &c.lead.throttle; c.now < t.until {
		t.next = max(t.next, c.now.Add(-c.cfg.Timing.Heartbeat)).Add(Duration(bytes) * wire.Millisecond / throttledBytes)
		c.throttled++
	}
}

// adjustThrottle starts the throttle when the log has become long because a replica catches up. It
// ends when none has done so for some heartbeats. A follower that has just caught up has often
// dropped one more entry, because its reorder buffer was full. At full speed, the buffer would
// overflow again before that entry is repeated.
func (c *Core) adjustThrottle() {
	t := &c.lead.throttle
	running := c.now < t.until
	if (running || c.tooLong(throttleFactor, 0)) && c.somebodyCatchesUp() {
		t.until = c.now.Add(c.throttleTime())
	} else if !running {
		t.next = 0
	}
}

func (c *Core) throttleTime() Duration { return throttleHeartbeats * c.cfg.Timing.Heartbeat }

// somebodyCatchesUp reports whether a replica lacks at least a burst of the log that is kept for
// it, and has recently asked for a snapshot, has reported a gap, or is silent. To answer later than
// the quorum is not enough: with large values, such a follower always lacks that much.
func (c *Core) somebodyCatchesUp() bool {
	lacksBurst := func(has Op) bool { return c.log.exceeds(max(has, c.log.base), c.delivered, burstBytes) }
	for _, r := range c.members.all() {
		p, f := &c.pins[r], &c.lead.followers[r]
		if p.until > c.now && p.throttles && lacksBurst(max(p.op, f.acked)) {
			return true
		}
		interrupted := c.now < f.repairingUntil || c.now.Sub(f.heard) > c.throttleTime()
		if f.known && interrupted && c.keepsLogFor(f) && lacksBurst(f.acked) {
			return true
		}
	}
	return false
}

// stopThrottlingForLostSnapshots must follow each trim. A snapshot is lost when the log has dropped
// the entries after it. If its receiver still asks for it, the next one would be as slow. A silent
// receiver may have crashed, and gets the throttle again when it returns.
func (c *Core) stopThrottlingForLostSnapshots() {
	election := c.cfg.Timing.Election
	for _, r := range c.members.all() {
		p := &c.pins[r]
		if !p.throttles || p.op >= c.log.base {
			continue
		}
		p.throttles = false
		if askedAt := p.until.Add(-pinElections * election); c.now.Sub(askedAt) <= election {
			p.futileUntil = c.now.Add(futileElections * election)
		}
	}
}

// Throttled returns the number of entries that this replica has logged under the throttle.
func (c *Core) Throttled() uint64 { return c.throttled }
