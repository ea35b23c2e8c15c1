package leader

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// Reads of the past. What a shard stored at a time is final as soon as its clock has reached that
// time and no transaction that voted before is prepared. Later votes get later times. The clock
// stands still while nothing is written. If a read waits for it, the leader writes an entry that
// moves it. These reads need no read-index round: those entries are chosen, and every log is the
// same before them.

// canReadAt reports whether the shard can answer a read of the past now. If not, the read waits for
// the clock or is refused.
func (l *Leader) canReadAt(r *read, w *waiter) bool {
	clock, horizon := l.state.Clock(), l.state.Store().Horizon()
	switch {
	case r.TimeOfDay && r.Time < l.firstTimeOfDay():
		l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonClock, Detail: "the shard's clock was ahead, so the shard cannot tell what it held at that time of day"})
	case r.Time < horizon:
		l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonTooOld, Detail: fmt.Sprintf("the shard no longer has versions that are older than %.1f s", float64(clock-horizon)/1e9)})
	case r.Time > min(clock, l.shard.NotDurable.DurableThrough()):
		l.waitRead(r, w, concurrency.Event{Cause: concurrency.Clock, Value: uint64(r.Time)})
	default:
		l.readers.need(l.now, r.Time)
		return true
	}
	return false
}

// firstTimeOfDay returns the earliest time of day for which the shard can tell its values.
func (l *Leader) firstTimeOfDay() txn.Timestamp {
	if clock := l.state.Clock(); clock > l.wall()+participant.MaxAhead {
		return clock // nothing was written since the wall clocks were corrected
	}
	return l.state.Undated()
}

// advancing is the state of the entries that move the clock.
type advancing struct {
	at wire.Time     // when the leader may propose the next one
	to txn.Timestamp // the latest time for which a validation has waited
}

// hurry lets the next entry leave now, and move the clock past a time of another shard. So a
// transaction waits for one entry, and not for the wall clocks.
func (a *advancing) hurry(now wire.Time, to txn.Timestamp) { a.at, a.to = now, max(a.to, to) }

// advanceClock proposes an entry that moves the clock if a read waits for it. The same entry
// tells the log which commits are durable.
func (l *Leader) advanceClock(now wire.Time) {
	at, wanted := l.nextAdvance()
	if !wanted || now < at {
		return
	}
	l.advance.at = now.Add(times.AdvanceInterval)
	l.proposeOwn(wire.KindAdvance, twopc.AdvanceBody.Append(nil, &twopc.Advance{To: l.advance.to, Durable: l.shard.Proof()}))
}

func (l *Leader) nextAdvance() (at wire.Time, wanted bool) {
	if l.order.Count(concurrency.Clock) > 0 {
		return l.advance.at, true
	}
	return l.advance.at.Add(times.ProofDelay), l.role == leading && l.shard.Proof() != 0
}
