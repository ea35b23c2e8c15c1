package paxos

import "github.com/anodekv/anode/paxos/times"

// What is kept for a replica that lags. The log may exceed its limits for it, because to send
// entries is cheaper than to send a snapshot. If the log has become long that way, the leader slows
// down. A replica that is too slow even then gets a snapshot, for which pin.go has the rules.

const (
	// throttleFactor is how many times longer than usual the log is when the throttle starts.
	throttleFactor = 2
	// throttledBytes is what a throttled leader logs in a millisecond. A replica that lacks large
	// entries is sent paceBytes in the same time, so it catches up.
	throttledBytes = paceBytes / 2
	// lagEntryBytes is the least average size of the entries that are kept for a follower that
	// lags. A burst has a limited number of entries, so with smaller ones a snapshot is faster.
	lagEntryBytes = 4 << 10
)

// repairing reports whether a follower lacks at least a burst of the log that is kept for it, and
// has recently reported a gap or is silent. To answer later than the quorum is not enough: with
// large values, such a follower always lacks that much.
func (t *tracker) repairing(now Time, p *progress, log *oplog) bool {
	interrupted := now < p.repairingUntil || now.Sub(p.heard) > t.throttleTime()
	return interrupted && t.keepsLogFor(now, p, log) && log.exceeds(p.acked, log.delivered, burstBytes)
}

// keepsLogFor reports whether the log may exceed Limits.KeepBytes for a follower, to spare it a
// snapshot. With large values that limit is reached after a lag of some milliseconds.
func (t *tracker) keepsLogFor(now Time, p *progress, log *oplog) bool {
	if t.patience > 0 && p.known && p.acked >= log.base && now.Sub(p.heard) <= t.patience {
		return true
	}
	return p.known && p.acked >= log.base && p.acked+Op(t.limits.KeepEntries) >= log.delivered &&
		log.kept >= int(log.delivered-log.base)*lagEntryBytes &&
		now.Sub(p.heard) <= times.LagElections*t.timing.Election
}

// trim shortens a log that exceeds its limits, except for the entries that are kept for others.
// Acknowledgements count only while this replica leads.
func (t *tracker) trim(now Time, log *oplog, known *claims, leads bool) {
	if !log.tooLong(t.limits, 1) {
		return
	}
	pinned, room := t.missedAfter(known, log)
	for r := range t.all {
		p := &t.all[r]
		if leads && t.keepsLogFor(now, p, log) {
			pinned = min(pinned, p.acked)
		}
		if p.pin.holds(now, log) && p.pin.op >= log.base { // otherwise the archive serves it
			pinned = min(pinned, p.pin.op)
		}
	}
	log.trim(t.limits, pinned, max(room, t.budget(now, log)))
}

// throttle limits how fast a leader's log grows.
type throttle struct {
	// until is when it ends for followers that are repairing, and next the earliest time for the
	// next entry because of them.
	until, next Time
	// pace and nextPaced are the same for the receivers of snapshots, see [tracker.pace].
	pace      float64
	nextPaced Time
	slowdown  slowdown
	outrun    bool   // see [Presence]
	entries   uint64 // see [Core.Throttled]
}

func (t *tracker) throttleTime() Duration { return times.ThrottleHeartbeats * t.timing.Heartbeat }

// adjustThrottle starts the throttle when the log has become long because a replica catches up. It
// ends when all have been in step for some heartbeats. A follower that has just caught up has often
// dropped one more entry, because its reorder buffer was full. At full speed, the buffer would
// overflow again before that entry is retransmitted.
func (t *tracker) adjustThrottle(now Time, log *oplog) {
	if t.throttle.pace = t.pace(now, log); t.throttle.pace == 0 {
		t.throttle.nextPaced = 0
	}
	t.noteOutrun(now, log)
	running := now < t.throttle.until
	steady := func(r ReplicaID) bool { return !t.repairing(now, &t.all[r], log) }
	if (running || log.tooLong(t.limits, throttleFactor)) && !t.members.allOthers(steady) {
		t.throttle.until = now.Add(t.throttleTime())
	} else if !running {
		t.throttle.next = 0
	}
}

// nextEntryAt returns the earliest time for the next entry.
func (t *tracker) nextEntryAt() Time {
	return max(min(t.throttle.next, t.throttle.until), t.throttle.nextPaced)
}

// delayNext delays the entry that follows one of this size. A leader that wakes up late makes up
// for at most one heartbeat.
func (t *tracker) delayNext(now Time, bytes int) {
	s, earliest := &t.throttle, now.Add(-t.timing.Heartbeat)
	if s.pace > 0 {
		s.nextPaced = max(s.nextPaced, earliest).Add(t.bounded(Duration(s.pace*float64(bytes+entryOverhead)), bytes))
	}
	if now < s.until {
		s.next = max(s.next, earliest).Add(t.bounded(timeFor(bytes, throttledBytes), bytes))
	}
	if now < s.until || now < s.nextPaced {
		s.entries++
	}
	s.slowdown.logged(now, bytes, now < t.nextEntryAt())
}

func (t *tracker) throttledEntries() uint64 { return t.throttle.entries }

// Throttled returns the number of entries that this replica has logged under the throttle.
func (c *Core) Throttled() uint64 { return c.followers.throttledEntries() }
