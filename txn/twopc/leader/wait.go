package leader

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/txn/turn"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/tidwall/btree"
)

// waiter is a waiting request. A command or a read waits for the outcome of a transaction that has
// locked a key. A read may also wait for the shard's clock, or until its answer fits. Either
// request or read is set.
type waiter struct {
	number  uint64 // in order of arrival; kept if the request waits again
	until   wire.Time
	key     []byte        // the locked key, or nil
	clock   txn.Timestamp // the time that the clock must reach, or 0
	answer  int           // the size of the answer that did not fit, or 0
	log     uint64        // the number of commands that must be applied, or 0
	request *request
	read    *read
}

// waitQueue holds the waiting requests, except the reads that wait for a read-index round. See
// confirmQueue.
type waitQueue struct {
	number  uint64 // of the last waiter
	byKey   *btree.BTreeG[*waiter]
	byTime  *btree.BTreeG[*waiter] // all, by deadline
	byClock *btree.BTreeG[*waiter]
	byLog   *btree.BTreeG[*waiter]
	// postponed are the reads whose answers did not fit, in order of arrival.
	postponed *btree.BTreeG[*waiter]
	reads     map[readID]*waiter
	bytes     int // of the reads
}

func newWaitQueue() waitQueue {
	queue := func(compare func(a, b *waiter) int) *btree.BTreeG[*waiter] {
		return btree.NewBTreeGOptions(func(a, b *waiter) bool {
			if c := compare(a, b); c != 0 {
				return c < 0
			}
			return a.number < b.number
		}, btree.Options{NoLocks: true})
	}
	return waitQueue{
		byKey:     queue(func(a, b *waiter) int { return bytes.Compare(a.key, b.key) }),
		byTime:    queue(func(a, b *waiter) int { return cmp.Compare(a.until, b.until) }),
		byClock:   queue(func(a, b *waiter) int { return cmp.Compare(a.clock, b.clock) }),
		byLog:     queue(func(a, b *waiter) int { return cmp.Compare(a.log, b.log) }),
		postponed: queue(func(*waiter, *waiter) int { return 0 }),
		reads:     map[readID]*waiter{},
	}
}

func (q *waitQueue) len() int { return q.byTime.Len() }

func (q *waitQueue) add(w *waiter) {
	if w.number == 0 {
		q.number++
		w.number = q.number
	}
	q.byTime.Set(w)
	q.queueOf(w).Set(w)
	if w.read != nil {
		q.reads[w.read.readID] = w
		q.bytes += w.read.size()
	}
}

func (q *waitQueue) remove(w *waiter) {
	q.byTime.Delete(w)
	q.queueOf(w).Delete(w)
	if w.read != nil {
		delete(q.reads, w.read.readID)
		q.bytes -= w.read.size()
	}
}

// queueOf returns the queue of those that wait for the same as w.
func (q *waitQueue) queueOf(w *waiter) *btree.BTreeG[*waiter] {
	switch {
	case w.answer != 0:
		return q.postponed
	case w.clock != 0:
		return q.byClock
	case w.log != 0:
		return q.byLog
	}
	return q.byKey
}

// waitersIn appends those that wait for a key in a range.
func (q *waitQueue) waitersIn(found []*waiter, r txn.Range) []*waiter {
	q.byKey.Ascend(&waiter{key: r.Start}, func(w *waiter) bool {
		if !r.Covers(w.key) {
			return false
		}
		found = append(found, w)
		return true
	})
	return found
}

// waitersFor returns those that wait for any of the released locks, in order of arrival.
func (q *waitQueue) waitersFor(released []*txn.Work) []*waiter {
	var found []*waiter
	for _, work := range released {
		for i := range work.Writes {
			found = q.waitersIn(found, turn.Key(work.Writes[i].Key))
		}
		for i := range work.Reads {
			found = q.waitersIn(found, turn.Key(work.Reads[i].Key))
		}
		for _, r := range work.Ranges {
			found = q.waitersIn(found, r)
		}
	}
	slices.SortFunc(found, func(a, b *waiter) int { return cmp.Compare(a.number, b.number) })
	return slices.Compact(found)
}

// tooManyWait reports whether no more requests may wait. Postponed reads do not count, because they
// have a limit of their own.
func (l *Leader) tooManyWait(limit *limits) bool {
	waiting := l.waiting.len() - l.waiting.postponed.Len()
	return waiting >= limit.waiting || l.waiting.bytes+l.confirm.bytes >= limit.waitingBytes
}

// wake lets those try again that wait for released locks, in order of arrival. The first one may
// take the locks again. Then the others continue to wait in their old order.
func (l *Leader) wake() {
	released := l.released
	l.released = released[:0]
	defer clear(released)
	if len(released) == 0 || l.waiting.len() == 0 {
		return
	}
	for _, w := range l.waiting.waitersFor(released) {
		l.waiting.remove(w)
		if w.request != nil {
			l.proposeOrWait(w.request, w)
		} else {
			l.answerOrWait(w.read, w)
		}
	}
}

// Tick ends waits whose time is over, and does what is due without a request.
func (l *Leader) Tick(now wire.Time) {
	l.now = now
	l.answerPostponed()
	l.endWaits(now)
	if l.role == rollingBack {
		l.carryOut(l.rollback.Tick(now))
	}
	if l.role == leading {
		l.reservationsTick(now)
		l.passTurns()
		l.shard.Others.Tick(now)
		l.carryOut(l.recovery.Tick(now))
		l.sweep(now)
		l.carryOut(l.garbage.collect(now, l.wall()))
		l.advanceClock(now)
		l.carryOut(l.levels.Raise(now, l.level))
		l.carryOut(l.users.spread(now))
		l.meter.countWaits(l)
	}
}

// endWaits ends the waits whose time is over. It proposes commands, which may then be voted down,
// and refuses reads.
func (l *Leader) endWaits(now wire.Time) {
	l.confirm.take(func(b *readBatch) bool { return b.since.Add(l.cfg.ReadTimeout) <= now }, func(r *read) {
		l.refuseRead(r, &txn.Refusal{Reason: txn.ReasonNotReady, Detail: "too few followers confirmed the leader in time"})
	})
	for {
		w, ok := l.waiting.byTime.Min()
		if !ok || w.until > now {
			return
		}
		l.waiting.remove(w)
		if w.request != nil && l.followsOwn(now, w.request) {
			w.until = now.Add(l.prepareWait())
			l.waiting.add(w)
			continue
		}
		if w.request != nil {
			l.proposeLate(w.request, w)
			continue
		}
		why := txn.Refusal{Reason: txn.ReasonWaited}
		if w.answer != 0 {
			why.Detail = fmt.Sprintf("earlier answers to this client are not delivered yet, and this one takes %d bytes more", w.answer)
		} else if w.clock != 0 {
			why.Detail = "the shard's clock has not reached the requested time"
		}
		l.refuseRead(w.read, &why)
	}
}

// NextDeadline returns when Tick must be called next, and false if there is no need.
func (l *Leader) NextDeadline() (wire.Time, bool) {
	if l.waiting.postponed.Len() > 0 {
		return l.now, true
	}
	at, ok := l.recoveryDeadline()
	consider := func(due wire.Time, needed bool) {
		if needed && (!ok || due < at) {
			at, ok = due, true
		}
	}
	if w, waits := l.waiting.byTime.Min(); waits {
		consider(w.until, true)
	}
	consider(l.advanceAt, l.waiting.byClock.Len() > 0)
	consider(l.sweepDeadline())
	consider(l.watches.Deadline(l.now))
	consider(l.mover.Deadline(l.now))
	consider(max(l.turns.due, l.now), len(l.turns.places)+len(l.turns.freed) > 0)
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
	for _, r := range l.heldBack {
		l.refuseAll(r, why)
	}
	for _, p := range l.turns.places {
		if p.waits {
			l.refuseRead(&p.read, why)
		}
	}
	for _, w := range l.waiting.byTime.Items() {
		if w.request != nil {
			l.refuseAll(w.request, why)
		} else {
			l.refuseRead(w.read, why)
		}
	}
}
