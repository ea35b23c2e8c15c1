package leader

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/leader/recovery"
)

// Package concurrency says who waits. This file carries that out.

// waiter is a request that can wait. Its Request is a *request or a *read.
type waiter = concurrency.Waiter

// SetRoundTrip sets the round trip to the followers. Clients are taken to be as far away. If that
// is far, requests wait longer for locks and reservations of other transactions.
func (l *Leader) SetRoundTrip(d wire.Duration) { l.order.RoundTrip = d }

// tooManyWait reports whether no more requests may wait. Postponed reads do not count, because they
// have a limit of their own.
func (l *Leader) tooManyWait(limit *limits) bool {
	requests, bytes := l.order.Size()
	return requests-l.order.Count(concurrency.Room) >= limit.waiting || bytes+l.confirm.bytes >= limit.waitingBytes
}

// wait lets a request wait for an event.
func (l *Leader) wait(w *waiter, e concurrency.Event) {
	if e.Cause == concurrency.Key {
		l.countWait(e.Key)
		l.reportAwaited(e.Key)
	}
	l.order.Wait(w, e)
}

// whyWaiting returns the answer to a copy of a request that waits for a lock, or nil. Without it,
// the sender would take this leader for dead.
func whyWaiting(r *recovery.Recovery, now wire.Time, w *waiter) *txn.Refusal {
	if !w.Waits() || w.Cause != concurrency.Key {
		return nil
	}
	return r.ExplainLock(now, w.Key)
}

// waitRead lets a read wait, or refuses it. w is its waiter if it has waited before.
func (l *Leader) waitRead(r *read, w *waiter, e concurrency.Event) {
	if l.tooManyWait(&usualLimits) {
		l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "too many reads wait for other transactions, the log or the clock"})
		return
	}
	if w == nil {
		w = &waiter{Until: r.since.Add(l.cfg.ReadTimeout)}
		r.copyTo(w)
	}
	l.wait(w, e)
	if e.Cause != concurrency.Key || r.asksForTurn() {
		return
	}
	if why := whyStranded(l.recovery, l.now, e.Key); why != nil {
		l.refuseRead(r, why)
	}
}

// whyStranded returns what a request is told as it begins to wait for a key, or nil unless an
// outage keeps that key locked. A client with many such requests sends copies of only a few.
func whyStranded(r *recovery.Recovery, now wire.Time, key []byte) *txn.Refusal {
	if _, stranded := r.Stranded(now, key); !stranded {
		return nil
	}
	return r.ExplainLock(now, key)
}

// wake lets the requests go on whose waits have ended.
func (l *Leader) wake() {
	l.deferred.release()
	for more := true; more; {
		for w := l.order.Next(l.now); w != nil; w = l.order.Next(l.now) {
			switch r := w.Request.(type) {
			case *request:
				l.proposeOrWait(r)
			case *read:
				l.answerOrWait(r, w)
			}
		}
		_, awaited, _ := l.order.NextSweep()
		more = awaited && l.sweep()
	}
}

// Tick ends waits whose time is over, and does what is due without a request.
func (l *Leader) Tick(now wire.Time) {
	l.now, l.order.Silence = now, l.cfg.turnSilence(l.recovery.Silence())
	l.answerPostponed()
	l.endWaits(now)
	if l.role == rollingBack {
		l.carryOut(l.rollback.Tick(now))
	}
	if l.role == raising {
		l.levels.poll.Tick(now)
		// One raise at a time, because each can end this term. The next term must begin with a log
		// that is applied: it takes all commands that follow for its own.
		if l.inFlight.len() == 0 {
			l.carryOut(l.levels.raise(l.state.Level()))
		}
	}
	if l.role == leading {
		l.shard.Others.Tick(now)
		l.carryOut(l.recovery.Tick(now))
		l.sweep()
		l.carryOut(l.garbage.collect(now, l.wall()))
		l.advanceClock(now)
		l.carryOut(l.levels.raise(l.state.Level()))
		l.carryOut(l.users.spread(now))
		l.meter.countWaits(now, l.order)
	}
}

// endWaits ends the waits whose time is over. It proposes commands, which may then be voted down,
// and refuses reads.
func (l *Leader) endWaits(now wire.Time) {
	l.confirm.take(func(b *readBatch) bool { return b.since.Add(l.cfg.ReadTimeout) <= now }, func(r *read) {
		l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonNotReady, Detail: "too few followers confirmed the leader in time"})
	})
	l.wake()
	for w := l.order.Overdue(now); w != nil; w = l.order.Overdue(now) {
		if r, ok := w.Request.(*request); ok {
			l.proposeOrWait(r)
			continue
		}
		why := txn.Refusal{Reason: txn.ReasonWaited}
		switch w.Cause {
		case concurrency.Room:
			why.Detail = fmt.Sprintf("earlier answers to this client are not delivered yet, and this one takes %d bytes more", w.Value)
		case concurrency.Clock:
			why.Detail = "the shard's clock has not reached the requested time"
			if w.Value <= uint64(l.state.Clock()) {
				why = waitsForDisks
			}
		}
		l.refuseRead(w.Request.(*read), &why)
	}
}

// NextDeadline returns when Tick must be called next, and false if there is no need.
func (l *Leader) NextDeadline() (wire.Time, bool) {
	if l.order.Count(concurrency.Room) > 0 {
		return l.now, true
	}
	at, ok := l.recoveryDeadline()
	consider := func(due wire.Time, needed bool) {
		if needed && (!ok || due < at) {
			at, ok = due, true
		}
	}
	if due, waits := l.order.NextDeadline(); waits {
		consider(max(due, l.now), true)
	}
	advanceAt, advances := l.nextAdvance()
	consider(max(advanceAt, l.now), advances)
	consider(l.deferred.deadline())
	consider(l.sweepDeadline())
	consider(l.watches.Deadline(l.now))
	consider(l.mover.Deadline(l.now))
	if len(l.confirm.batches) > 0 {
		consider(l.confirm.batches[0].since.Add(l.cfg.ReadTimeout), true)
	}
	return at, ok
}

// refuseWaiting refuses everything that waits, at the end of a term.
func (l *Leader) refuseWaiting(why *txn.Refusal) {
	l.confirm.take(func(*readBatch) bool { return true }, func(r *read) { l.refuseRead(r, why) })
	for _, w := range l.watches.All() {
		l.refuseWatch(w, why)
	}
	for _, r := range slices.Concat(l.heldBack, l.deferred.requests) {
		l.refuseAll(r, why)
	}
	for _, w := range l.order.All() {
		switch r := w.Request.(type) {
		case *request:
			l.refuseAll(r, why)
		case *read:
			l.refuseRead(r, why)
		}
	}
}
