package paxos

import (
	"math/bits"

	"github.com/anodekv/anode/internal/wire"
)

// What a replica that lags is sent. It gets one burst at a time: when it reports a gap, when it
// fetches entries or a snapshot, or when its acknowledgement is overdue. Three rules size and time
// all bursts.
//
// Nothing is sent again while it is on its way. Large entries look lost in that time, and a second
// copy would only delay them more.
//
// A burst grows by twice as much as the leader has logged since the previous one. Otherwise a
// replica would never catch up if the leader logs more than a burst in a round trip: if it is far
// away, or if the machines are so busy that each iteration takes long. Invariant: the extra parts
// of all bursts to a replica are together at most twice what the leader has logged.
//
// The bursts of a copy also grow while they arrive in time, see [stride].

const (
	// burstBytes ends a usual burst with the entry that exceeds it.
	burstBytes = 256 << 10
	// extraFactor is by how much a burst grows for each entry and byte that the leader has logged.
	// maxExtraBytes and maxExtraEntries bound that.
	extraFactor     = 2
	maxExtraBytes   = 4 << 20
	maxExtraEntries = 512
	// paceBytes is what every replica can receive in a millisecond: half of the capacity of a
	// network of 1 Gbit/s.
	paceBytes = 64 << 10
	// instantBytes is the size up to which entries are assumed to arrive at once. Larger ones
	// travel by TCP, and heartbeats overtake them.
	instantBytes = 16<<10 - wire.HeaderSize
	// expectedBytes is about the size of the entries that a follower is given time for.
	expectedBytes = 1 << 20
)

// sending is what was sent to one replica, and when to send it again.
type sending struct {
	// resendAt is when unacknowledged entries are overdue, and resendDelay its margin.
	resendAt    Time
	resendDelay Duration
	// arriveBy is when the large entries on their way should have arrived. expected is the size of
	// the new entries that it includes. lastLarge is the last large entry that was sent, and resent
	// the end of the last burst that was sent again.
	arriveBy          Time
	expected          int
	lastLarge, resent Op
	// The follower keeps reporting a gap until the repair arrives. So reports of a gap after the op
	// gapAfter are outdated until repairBy. Until repairingUntil the follower counts as repairing.
	gapAfter                 Op
	repairBy, repairingUntil Time
	// fetched is the op after which the last burst of a log transfer began.
	fetched Op
	copied  copyMark
	// burstEnd is the highest op in a burst of entries, and snapshotEnd the end of the last long
	// part of a snapshot. A request for something before may have been sent while that was on its
	// way. It gets a usual burst, so that the extra part is not spent on duplicates.
	burstEnd    Op
	snapshotEnd uint64
	stride      stride
	counted     Op // the end of the log at the last call of takeExtra, or 0
}

// travelTime returns how long entries of this size may take to arrive.
func travelTime(bytes int) Duration {
	if bytes <= instantBytes {
		return 0
	}
	return Duration(bytes) * wire.Millisecond / paceBytes
}

// sent records that entries of this size are on their way to the replica. TCP needs time to widen
// its window, which begins at about instantBytes, also after a pause, and doubles with each round
// trip.
func (p *progress) sent(now Time, bytes int) {
	if d := travelTime(bytes); d > 0 {
		slowStart := p.roundTrip.Smoothed() * Duration(1+bits.Len(uint(bytes/instantBytes)))
		p.arriveBy = max(p.arriveBy, now.Add(slowStart)).Add(d)
	}
}

// arriving reports whether entries are still on their way.
func (p *progress) arriving(now Time) bool { return now < p.arriveBy }

// expect records that a new entry is on its way to a follower. Only the first ones that it lacks
// count, because they arrive in order. Otherwise the wait would grow for ever under a load above
// paceBytes, and a lost entry would not be retransmitted.
func (p *progress) expect(now Time, op Op, bytes int) {
	if bytes <= instantBytes {
		return
	}
	p.lastLarge = max(p.lastLarge, op)
	if p.expected < expectedBytes {
		p.expected += bytes
		p.sent(now, bytes)
	}
}

// appended records that a new entry was sent to all followers.
func (t *tracker) appended(now Time, op Op, bytes int) {
	for r := range t.all {
		p := &t.all[r]
		if p.acked == op-1 {
			t.resendAfter(now, p, p.resendDelay)
			t.allowFor(now, p, bytes)
		}
		p.expect(now, op, bytes)
	}
}

// arrived begins the wait anew for a follower that has acknowledged entries.
func (t *tracker) arrived(now Time, p *progress, log *oplog) {
	p.arriveBy, p.expected = 0, 0
	from, end := max(p.acked, log.base), p.lastLarge
	lacks := p.acked <= p.resent && p.resent != 0 && p.acked < log.last()
	if lacks {
		end = p.resent // what follows the last burst is probably lost, too
	}
	for op := from + 1; op <= min(end, from+Op(t.limits.Window)) && p.expected < expectedBytes; op++ {
		p.expect(now, op, len(log.at(op)))
	}
	if p.expected > 0 { // TCP's window is open, so the next part needs at most one round trip
		p.arriveBy = now.Add(p.roundTrip.Smoothed() + travelTime(p.expected))
		t.allowFor(now, p, p.expected)
	}
	if lacks {
		p.expected = expectedBytes
	}
}

// resendAfter makes a follower's entries overdue after its round trip and a delay.
func (t *tracker) resendAfter(now Time, p *progress, delay Duration) {
	p.resendDelay = delay
	p.resendAt = now.Add(min(p.roundTrip.Timeout(max(delay, t.timing.Retransmit)), t.timing.RetransmitMax))
}

// due returns when to send a follower's entries again, and false if it has all up to last.
func (p *progress) due(last Op) (Time, bool) {
	return max(p.resendAt, p.arriveBy), p.known && p.acked < last
}

// resendDeadline returns when the next entries are overdue, or latest if that is earlier.
func (t *tracker) resendDeadline(latest Time, last Op) Time {
	for r := range t.all {
		if at, lacks := t.all[r].due(last); lacks {
			latest = min(latest, at)
		}
	}
	return latest
}

// overdue returns the entries to send again because a follower has not acknowledged them in time,
// with exponential back-off. There are none if the log no longer has them. The follower may hold
// more than it has acknowledged; if it does need those entries, it reports the gap.
func (t *tracker) overdue(now Time, r ReplicaID, log *oplog) (after Op, bodies [][]byte) {
	p := &t.all[r]
	if at, lacks := p.due(log.last()); !lacks || now < at {
		return 0, nil
	}
	t.resendAfter(now, p, min(2*p.resendDelay, t.timing.RetransmitMax))
	if p.acked < log.base {
		return 0, nil
	}
	p.beginRepair(now, p.acked)
	return p.acked, t.resendBurst(now, r, p.acked, log)
}

// reportGap records that a follower lacks what follows op. It returns false if the report was sent
// before the last repair could arrive.
func (t *tracker) reportGap(now Time, r ReplicaID, op Op) bool {
	p := &t.all[r]
	if p.arriving(now) || op == p.gapAfter && now < p.repairBy {
		return false
	}
	p.beginRepair(now, op)
	return true
}

func (p *progress) beginRepair(now Time, after Op) {
	trip := p.roundTrip.Smoothed()
	p.gapAfter, p.repairBy = after, now.Add(trip+trip/8)
}

// fillGap returns the burst for the reported gap after op.
func (t *tracker) fillGap(now Time, r ReplicaID, op Op, log *oplog) [][]byte {
	p := &t.all[r]
	bodies := t.resendBurst(now, r, op, log)
	p.repairingUntil = max(now, p.arriveBy, p.repairBy).Add(t.throttleTime())
	t.resendAfter(now, p, p.resendDelay)
	return bodies
}

// resendBurst returns a burst of single entries that begins after op.
func (t *tracker) resendBurst(now Time, r ReplicaID, op Op, log *oplog) [][]byte {
	p, after, from := &t.all[r], op, t.after(r, op, log)
	if from == nil {
		return nil
	}
	var moreEntries, moreBytes int
	if op >= p.burstEnd {
		moreEntries, moreBytes = p.takeExtra(log)
	}
	end, bytes := min(from.last(), op+Op(t.limits.Burst+moreEntries)), 0
	for op < end && bytes < burstBytes+moreBytes {
		op++
		bytes += len(from.at(op))
	}
	p.sent(now, bytes)
	t.allowFor(now, p, bytes)
	p.resent, p.burstEnd = op, max(p.burstEnd, op)
	return from.between(after, op)
}

// fetchBurst returns the frames that answer a request for the entries after op. It returns false if
// the answer to the same request is on its way, or is still being read.
func (t *tracker) fetchBurst(now Time, r ReplicaID, op Op, log *oplog) (burst []Entries, ok bool) {
	p, bytes := &t.all[r], 0
	p.copied.note(now, op)
	if p.arriving(now) && op == p.fetched {
		return nil, false
	}
	from := t.after(r, op, log)
	if from == nil {
		return nil, false
	}
	p.fetched, p.arriveBy = op, 0 // it has received everything before this op
	frames, limit, end := t.limits.Burst, t.limits.BatchBytes, from.last()
	if op < p.burstEnd {
		// The answer ends where the earlier one does. If both brought new entries, each would cause
		// another request, and so on.
		end = min(end, p.burstEnd)
	} else if long, ok := t.longBurst(now, p, uint64(op), min(frames*limit, burstBytes), log); ok {
		frames, limit = 1, long
	}
	for left := frames - 1; left >= 0 && op < end; left-- {
		rest := from.between(op, end)
		n, size := fit(rest, limit, 0)
		op, bytes = op+Op(n), bytes+size
		if bytes >= burstBytes || op == p.burstEnd {
			left = 0
		}
		burst = append(burst, Entries{Bodies: rest[:n], Left: left})
	}
	p.sent(now, bytes)
	p.burstEnd = max(p.burstEnd, op)
	return burst, true
}

// snapshotBurst returns how many bytes answer a request for a part of a snapshot, and whether they
// are a long burst.
func (t *tracker) snapshotBurst(now Time, r ReplicaID, f *Fetch, log *oplog) (bytes int, long bool) {
	// A longer burst would take longer to make than the receiver waits. A retransmitted request
	// gets the rest of its burst, so that losses cannot make Skip grow beyond its bound.
	size := t.limits.chunkBytes()
	bytes = size * max(min(t.limits.Burst, burstBytes/size)-f.Skip/size, 1)
	if p := &t.all[r]; f.At != 0 && f.Skip == 0 && f.Offset >= p.snapshotEnd {
		return t.longBurst(now, p, f.Offset, bytes, log)
	}
	return bytes, false
}

// sentSnapshot records that a replica was sent bytes of a snapshot, from an offset on. The log
// after the snapshot is kept for it.
func (t *tracker) sentSnapshot(now Time, r ReplicaID, piece *SnapshotPiece, offset uint64, bytes int, long bool, log *oplog) {
	p := &t.all[r]
	if offset == 0 && p.pin.covers(now, piece.Op, log) {
		p.pin.extend(now, t.timing)
	} else {
		// The stride needs no extra time, because it only grows while it arrives at once.
		p.pin.sent(now, piece, int(min(offset, maxOffset)), max(bytes-p.stride.bytes, 0), t.timing)
	}
	if long {
		p.snapshotEnd = offset + uint64(bytes)
	} else if offset == 0 {
		p.snapshotEnd = 0
	}
}

// longBurst adds the extra part or the stride to a burst of the usual size, unless they are small.
// A long burst is one frame, because small frames would overtake large ones.
func (t *tracker) longBurst(now Time, p *progress, position uint64, usual int, log *oplog) (bytes int, long bool) {
	_, more := p.takeExtra(log)
	if more = max(more, p.stride.next(now, position, usual, t.timing)); more > usual/2 {
		return usual + more, true
	}
	return usual, false
}

// takeExtra returns what the next burst to a replica may have in addition to its usual size. A
// voter's log does not grow, so its bursts have nothing.
func (p *progress) takeExtra(log *oplog) (entries, bytes int) {
	op, last := p.counted, log.last()
	p.counted = last
	if op == 0 || op < log.base {
		return 0, 0 // it is the first burst for a long time
	}
	for ; op < last && bytes < maxExtraBytes; op++ {
		entries += extraFactor
		bytes += extraFactor * len(log.at(op+1))
	}
	return min(entries, maxExtraEntries), min(bytes, maxExtraBytes)
}
