package paxos

import "github.com/anodekv/anode/paxos/wire"

// What is kept for a replica that lags. The log may exceed its limits for it, because to send
// entries is cheaper than to send a snapshot, and a snapshot is useless without the entries that
// follow it. If the log has become long that way, the leader slows down. Under a load of large
// values the replica would otherwise receive one snapshot after another.

const (
	// throttleFactor is how many times longer than usual the log is when the throttle starts, and
	// pinFactor how many times longer it may become. In bytes, the log may always become as long
	// as Limits.PinBytes. A replica that is slower than that needs a new snapshot.
	throttleFactor = 2
	pinFactor      = 8
	// throttledBytes is what a throttled leader logs in a millisecond. A replica that lacks large
	// entries is sent paceBytes in the same time, so it catches up.
	throttledBytes = paceBytes / 2
	// throttleHeartbeats is for how many heartbeats the throttle lasts after it has caught up.
	throttleHeartbeats = 3
	// lagEntryBytes is the least average size of the entries that are kept for a follower that
	// lags. A burst has a limited number of entries, so with smaller ones a snapshot is faster.
	lagEntryBytes = 4 << 10
	// lagElections is for how many election timeouts the log is kept for a silent follower, and
	// pinElections for the silent receiver of a snapshot. A replica whose journal is full is silent
	// for some time.
	lagElections = 5
	pinElections = 20
	// futileElections is for how many election timeouts the leader does not throttle for a receiver
	// whose snapshot was too slow even with the throttle.
	futileElections = 200
)

// followerState is described in progress.go.
type followerState uint8

const (
	inStep followerState = iota
	repairing
	receivingSnapshot
)

// state returns in which way a replica catches up, if it lacks at least a burst of the log that is
// kept for it. It is repairing if it has recently reported a gap, or is silent. To answer later
// than the quorum is not enough: with large values, such a follower always lacks that much.
func (t *tracker) state(now Time, p *progress, log *oplog) followerState {
	lacksBurst := func(has Op) bool { return log.exceeds(max(has, log.base), log.delivered, burstBytes) }
	interrupted := now < p.repairingUntil || now.Sub(p.heard) > t.throttleTime()
	switch {
	case p.pin.holds(now) && p.pin.throttles && lacksBurst(max(p.pin.op, p.acked)):
		return receivingSnapshot
	case interrupted && t.keepsLogFor(now, p, log) && lacksBurst(p.acked):
		return repairing
	}
	return inStep
}

// keepsLogFor reports whether the log may exceed Limits.KeepBytes for a follower, to spare it a
// snapshot. With large values that limit is reached after a lag of some milliseconds.
func (t *tracker) keepsLogFor(now Time, p *progress, log *oplog) bool {
	return p.known && p.acked >= log.base && p.acked+Op(t.limits.KeepEntries) >= log.delivered &&
		log.kept >= int(log.delivered-log.base)*lagEntryBytes &&
		now.Sub(p.heard) <= lagElections*t.timing.Election
}

// pin keeps the log after op for the receiver of a snapshot, for a limited time.
type pin struct {
	op    Op
	until Time
	// throttles means that the leader slows down for this snapshot. It does not for one that begins
	// before futileUntil.
	throttles   bool
	futileUntil Time
}

func (p *pin) holds(now Time) bool { return now < p.until }

func (p *pin) set(now Time, op Op, t *Timing) {
	if op != p.op || !p.holds(now) {
		p.throttles = now >= p.futileUntil
	}
	p.op, p.until = op, now.Add(pinElections*t.Election)
}

// trimmed ends the throttle for a snapshot if the log has dropped the entries after it. If its
// receiver still asks for it, the next one would be as slow. A silent receiver may have crashed,
// and gets the throttle again when it returns.
func (p *pin) trimmed(now Time, base Op, t *Timing) {
	if !p.throttles || p.op >= base {
		return
	}
	p.throttles = false
	if askedAt := p.until.Add(-pinElections * t.Election); now.Sub(askedAt) <= t.Election {
		p.futileUntil = now.Add(futileElections * t.Election)
	}
}

// repin extends the pin of a replica, if it has one.
func (t *tracker) repin(now Time, r ReplicaID) {
	if p := &t.all[r].pin; p.holds(now) {
		p.set(now, p.op, t.timing)
	}
}

// trim shortens a log that exceeds its limits, except for the entries that are kept for others.
// Acknowledgements count only while this replica leads.
func (t *tracker) trim(now Time, log *oplog, leads bool) {
	if !log.tooLong(t.limits, 1, 0) {
		return
	}
	pinned := log.delivered
	for r := range t.all {
		p := &t.all[r]
		if leads && t.keepsLogFor(now, p, log) {
			pinned = min(pinned, p.acked)
		}
		if p.pin.holds(now) {
			if leads {
				p.pin.op = max(p.pin.op, p.acked) // it has received the entries up to there
			}
			pinned = min(pinned, p.pin.op)
		}
	}
	log.trim(t.limits, pinned)
	for r := range t.all {
		t.all[r].pin.trimmed(now, log.base, t.timing)
	}
}

// throttle limits how fast a leader's log grows.
type throttle struct {
	until   Time   // when it ends
	next    Time   // the earliest time for the next entry
	entries uint64 // see [Core.Throttled]
}

func (t *tracker) throttleTime() Duration { return throttleHeartbeats * t.timing.Heartbeat }

// adjustThrottle starts the throttle when the log has become long because a replica catches up. It
// ends when all have been in step for some heartbeats. A follower that has just caught up has often
// dropped one more entry, because its reorder buffer was full. At full speed, the buffer would
// overflow again before that entry is repeated.
func (t *tracker) adjustThrottle(now Time, log *oplog) {
	running := now < t.throttle.until
	steady := func(r ReplicaID) bool { return t.state(now, &t.all[r], log) == inStep }
	if (running || log.tooLong(t.limits, throttleFactor, 0)) && !t.members.allOthers(steady) {
		t.throttle.until = now.Add(t.throttleTime())
	} else if !running {
		t.throttle.next = 0
	}
}

// nextEntryAt returns the earliest time for the next entry.
func (t *tracker) nextEntryAt() Time { return min(t.throttle.next, t.throttle.until) }

// delayNext delays the entry that follows one of this size. A leader that wakes up late makes up
// for at most one heartbeat.
func (t *tracker) delayNext(now Time, bytes int) {
	if s := &t.throttle; now < s.until {
		s.next = max(s.next, now.Add(-t.timing.Heartbeat)).Add(Duration(bytes) * wire.Millisecond / throttledBytes)
		s.entries++
	}
}

func (t *tracker) throttledEntries() uint64 { return t.throttle.entries }

// Throttled returns the number of entries that this replica has logged under the throttle.
func (c *Core) Throttled() uint64 { return c.followers.throttledEntries() }
