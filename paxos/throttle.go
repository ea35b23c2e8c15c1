package paxos

import "github.com/anodekv/anode/paxos/wire"

const (
	// throttledBytes is what a throttled leader logs in a millisecond. A replica that lags is sent
	// paceBytes in the same time, so it catches up.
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

// logged delays the entry that follows one of this size. A leader that wakes up late makes up for
// at most the given time.
func (t *throttle) logged(now Time, bytes int, late Duration) {
	if now < t.until {
		t.next = max(t.next, now.Add(-late)).Add(Duration(bytes) * wire.Millisecond / throttledBytes)
	}
}

// adjustThrottle starts the throttle when the log has become long because a replica lags. It lasts
// until that one has lacked less than a burst for some heartbeats. A follower that has just caught
// up has often dropped one more entry, because its reorder buffer was full. At full speed, the
// buffer would overflow again before that entry is repeated.
func (c *Core) adjustThrottle() {
	t := &c.lead.throttle
	running := c.now < t.until
	if c.tooLong(throttleFactor, 0) || running && c.log.exceeds(max(c.pinned(), c.log.base), c.delivered, burstBytes) {
		t.until = c.now.Add(throttleHeartbeats * c.cfg.Timing.Heartbeat)
	} else if !running {
		t.next = 0
	}
}
