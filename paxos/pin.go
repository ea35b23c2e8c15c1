package paxos

import (
	"math"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// A snapshot is useless without the entries that follow it. So its source pins them, until the
// receiver has loaded the snapshot, saved it, and caught up. The pinned log has a budget, which
// grows with the state as far as there is memory, see [SnapshotPiece]. It is at least the room of
// the [Archive].
//
// One rule keeps the log within the budget, however large the state and the load are: the leader
// spreads what is left of the budget over a horizon. The horizon is the time that the snapshot will
// take at its speed so far, or the age of the pin if that is longer.
//
//   - When the snapshot has arrived, at least 1/e of what was left in the beginning is still left.
//   - While the receiver saves it, what is left falls only in inverse proportion to the age.
//   - Then each entry that the receiver gets frees its part of the budget. The leader's rate tends
//     to half of the receiver's, so the receiver catches up.
//
// A load that would fit into the budget is below that rate, and is not slowed down. Neither is any
// load for a receiver that is gone, stuck, or slower than times.LeastSpeed. If the log outgrows the
// budget then, it is trimmed, and the receiver begins again. slowdown.go has a further bound.
//
// A receiver that is slower than the load falls behind again. So its pin follows it for some time
// after it has caught up, and the same rule spares it the next snapshot.

const (
	// pinFactor is how many times longer than usual a log may become for others. In bytes, it may
	// always become as long as Limits.PinBytes.
	pinFactor = 8
	// unpacedShare is the divisor of the budget for the part that is logged at full speed. The
	// speed of a snapshot is not known well in its beginning.
	unpacedShare = 4
	// leastShare is the divisor of the budget for what counts as left at least. So writes never
	// stop, and a receiver that begins again and again gets a new snapshot with a new budget.
	leastShare = 32
	// maxOffset bounds what a receiver can claim to have, so that no time overflows.
	maxOffset = min(1<<42, math.MaxInt)
)

// pinStage is how far the receiver of a snapshot has come.
type pinStage uint8

const (
	caughtUp  pinStage = iota
	receiving          // it asks for parts of the snapshot
	saving             // it was sent the last part; it may fetch entries, and then be silent
	following          // it has acknowledged the snapshot, and lacks entries
)

// pin keeps the log after op for the receiver of a snapshot, for a limited time.
type pin struct {
	op    Op
	until Time
	stage pinStage

	// snapshot, size and room are those of the SnapshotPiece. received is the number of bytes that
	// have arrived since the time began.
	snapshot   Op
	size, room int
	received   int
	began      Time
	// The leader slows down until grace after paceUntil. Progress moves paceUntil, by the time that
	// it would take at times.LeastSpeed. grace is for what the receiver is working on.
	paceUntil Time
	grace     Duration
	// behindAt is the last time at which an acknowledgement showed that it had not caught up.
	behindAt Time
}

// timeFor returns how long some bytes take at a speed in bytes for each millisecond.
func timeFor(bytes, speed int) Duration { return Duration(bytes) * wire.Millisecond / Duration(speed) }

// holds reports whether the pin keeps entries of a log.
func (p *pin) holds(now Time, log *oplog) bool { return now < p.until && p.op >= log.oldest() }

func (p *pin) extend(now Time, t *Timing) {
	p.until = max(p.until, now.Add(times.PinElections*t.Election))
}

// covers reports whether the pin stays as it is when the beginning of the snapshot at op is sent.
// The request may be a late one. If it is not, the next one shows that.
func (p *pin) covers(now Time, op Op, log *oplog) bool {
	return p.snapshot != 0 && p.op <= op && p.holds(now, log) && (op == p.snapshot || p.stage != receiving)
}

// sent records that the receiver has the bytes before an offset, and is sent some more.
func (p *pin) sent(now Time, piece *SnapshotPiece, offset, bytes int, t *Timing) {
	if offset == 0 || piece.Op != p.snapshot {
		*p = pin{
			op: piece.Op, stage: receiving, snapshot: piece.Op, size: piece.Size, room: piece.Room,
			received: offset, began: now, paceUntil: now,
		}
	}
	p.extend(now, t)
	if p.stage != receiving {
		return // the request was retransmitted
	}
	if offset > p.received {
		p.earn(now, offset-p.received, t)
		p.received, p.grace = offset, timeFor(bytes, times.LeastSpeed)
	}
	if piece.Last {
		p.stage = saving
		p.awaitSave(now, t)
	}
}

// earn records progress. It counts for the future only as long as a pin lasts.
func (p *pin) earn(now Time, bytes int, t *Timing) {
	p.paceUntil = min(p.paceUntil.Add(timeFor(bytes, times.LeastSpeed)), now.Add(times.PinElections*t.Election))
}

// awaitSave gives the receiver time to apply and save what it has received: at least as long as it
// took to receive it, because its node may be slow, or do the same for many shards. The log is kept
// far longer than the leader slows down, because that costs only memory within the budget.
func (p *pin) awaitSave(now Time, t *Timing) {
	wait := max(timeFor(p.received, times.SaveSpeed), min(now.Sub(p.began), timeFor(p.received, times.LeastSpeed)))
	p.grace = max(p.grace, wait)
	p.extend(now.Add(timeFor(p.received, times.LeastSpeed)), t)
}

// advance frees the entries up to op, which the receiver has, and returns their size.
func (p *pin) advance(now Time, op Op, log *oplog, t *tracker) (bytes int) {
	counted := 0
	for ; p.op < op; p.op++ {
		n := t.size(p.op+1, log)
		bytes, counted = bytes+n, counted+max(n, t.limits.BatchBytes)
	}
	p.earn(now, counted, t.timing)
	return bytes
}

// fetched records a request of a replica that has copied the log up to op.
func (t *tracker) fetched(now Time, r ReplicaID, op Op, log *oplog) {
	p := &t.all[r].pin
	if !p.holds(now, log) {
		return
	}
	p.extend(now, t.timing)
	if op = min(op, log.chosen); p.stage == saving && op > p.op {
		p.received += p.advance(now, op, log, t)
		p.awaitSave(now, t.timing)
	}
}

// learned records a request of a replica that has copied the chosen entries up to op. It never
// acknowledges any, so its requests move its pin, and show when it has caught up.
func (t *tracker) learned(now Time, r ReplicaID, op Op, log *oplog) {
	t.fetched(now, r, op, log)
	p := &t.all[r].pin
	if op = min(op, log.chosen); p.stage == receiving || !p.holds(now, log) || op < p.op {
		return
	}
	if p.advance(now, op, log, t); t.bytesAfter(op, log) <= t.limits.KeepBytes/2 {
		p.stage = caughtUp
	}
}

// snapshotSize returns about how large the last snapshot is that a replica was sent.
func (t *tracker) snapshotSize(r ReplicaID) int { return t.all[r].pin.size }

// followPin moves the pin of a follower that has acknowledged entries. The follower has caught up
// when the usual log would do for it, and it has reported no long gap for some heartbeats.
func (t *tracker) followPin(now Time, f *progress, log *oplog) {
	p := &f.pin
	if !p.holds(now, log) || f.acked < p.op {
		return
	}
	p.advance(now, f.acked, log, t)
	lacks := t.bytesAfter(f.acked, log)
	switch {
	case p.stage == caughtUp:
		t.watchPin(now, p, lacks, log)
	case p.stage != following, lacks > t.limits.KeepBytes, lacks >= burstBytes && now < f.repairingUntil:
		p.follow(now, t.timing)
	case now.Sub(p.behindAt) > t.throttleTime():
		p.stage, p.until = caughtUp, min(p.until, now.Add(times.PinElections*t.timing.Election))
	}
}

// watchPin keeps the pin of a follower that has caught up, until the usual log has been enough for
// as long as its snapshot might take. If it falls far behind, the leader slows down again.
func (t *tracker) watchPin(now Time, p *pin, lacks int, log *oplog) {
	if lacks > t.limits.KeepBytes {
		if p.behindAt = now; lacks > max(t.budget(now, log), t.archiveRoom())/unpacedShare {
			p.began = now
			p.follow(now, t.timing)
		}
	}
	if now.Sub(p.behindAt) < timeFor(p.size, times.LeastSpeed) {
		p.extend(now, t.timing)
	}
}

// follow records that the receiver acknowledges entries, and has not caught up. Its speed counts
// from the first time on: it owes nothing for the time in which it saved the snapshot.
func (p *pin) follow(now Time, t *Timing) {
	if p.stage != following {
		p.paceUntil = max(p.paceUntil, now.Add(t.Election))
	}
	p.stage, p.behindAt, p.grace = following, now, 0
	p.extend(now, t)
}

// budget returns how many bytes the log may take for others.
func (t *tracker) budget(now Time, log *oplog) int {
	room := 0
	for r := range t.all {
		if p := &t.all[r].pin; p.holds(now, log) {
			room = max(room, p.room)
		}
	}
	return min(max(pinFactor*t.limits.KeepBytes, t.limits.PinBytes), math.MaxInt-room) + room
}

// paces reports whether the leader slows down for the receiver, if that is necessary.
func (p *pin) paces(now Time, log *oplog) bool {
	return p.stage != caughtUp && now < p.paceUntil.Add(p.grace) && p.holds(now, log)
}

// horizon returns the time over which the rest of the budget is spread, in nanoseconds.
func (p *pin) horizon(now Time) float64 {
	age := float64(now.Sub(p.began))
	if p.stage != receiving {
		return age
	}
	expected := age * float64(p.size) / float64(max(p.received, 1))
	return max(age, min(expected, float64(timeFor(p.size, times.LeastSpeed))))
}

// pace returns how many nanoseconds the leader must take for each byte that it logs, or 0.
func (t *tracker) pace(now Time, log *oplog) (pace float64) {
	for r := range t.all {
		p := &t.all[r].pin
		if !p.paces(now, log) {
			continue
		}
		// What is kept only for another receiver does not count, because it would be trimmed first.
		budget, used := max(t.budget(now, log), t.archiveRoom()), t.bytesAfter(p.op, log)
		if p.stage != receiving || used > budget/unpacedShare {
			pace = max(pace, p.horizon(now)/float64(max(budget-used, budget/leastShare)))
		}
	}
	return pace
}
