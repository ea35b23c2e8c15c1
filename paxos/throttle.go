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
// lasts until that one has lacked less than a burst for some heartbeats. A follower that has just
// caught up has often dropped one more entry, because its reorder buffer was full. At full speed,
// the buffer would overflow again before that entry is repeated.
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
// it, because it receives a snapshot, has reported a gap, or is silent. A follower that is only
// later than the quorum does not count: with large values, it always lacks that much.
func (c *Core) somebodyCatchesUp() bool {
	lacksBurst := func(has Op) bool { return c.log.exceeds(max(has, c.log.base), c.delivered, burstBytes) }
	for r := range c.cfg.Replicas {
		p, f := &c.pins[r], &c.lead.followers[r]
		if p.until > c.now && p.throttles && lacksBurst(max(p.op, f.acked)) {
			return true
		}
		interrupted := c.now < f.repairedUntil || c.now.Sub(f.heard) > c.throttleTime()
		if f.known && interrupted && c.keepsLogFor(f) && lacksBurst(f.acked) {
			return true
		}
	}
	return false
}

// Throttled returns the number of entries that this replica has logged under the throttle.
func (c *Core) Throttled() uint64 { return c.throttled }
