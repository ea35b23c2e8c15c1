package leader

import (
	"github.com/anodekv/anode/internal/txn/turn"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/occ"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// Expiry. When a key is due by the wall clocks of the group, the leader proposes a Sweep. The key
// keeps its value until that is applied.

const (
	// sweepInterval is the shortest time between two searches for keys that are due.
	sweepInterval = wire.Millisecond
	// lockedRest is added to it for each locked key that a search has passed over. So searches take
	// a small share of the time, however many such keys there are.
	lockedRest = 4 * wire.Microsecond
	// longestSweepWait bounds the deadline for a key that is not due, so that it cannot overflow.
	longestSweepWait = 3600 * wire.Second
	// overdueAfter is how long locks may keep a key after its expiry before it gets no new ones.
	// maxOverdue bounds the keys to which that applies at a time.
	overdueAfter = 10 * wire.Millisecond
	maxOverdue   = 16
)

// expiry is the state of the removal of expired keys.
type expiry struct {
	sweeping bool      // a Sweep is in flight
	next     wire.Time // of the next search, at the earliest
	// overdue writes the oldest keys that locks have kept for more than overdueAfter.
	overdue txn.Work
	// yieldsTo is the turn for which the next Sweep waits, until yieldsUntil at most.
	yieldsTo    *place
	yieldsUntil wire.Time
}

// sweepDeadline returns when to search for keys that are due, and false if there is no need.
func (l *Leader) sweepDeadline() (wire.Time, bool) {
	first, ok := l.state.NextExpiry()
	if !ok || l.role != leading || l.expiry.sweeping || l.mover.Ending() {
		return 0, false
	}
	wait := min(wire.Duration(first-l.wall()), longestSweepWait)
	return max(l.now.Add(wait), l.expiry.next), true
}

// sweep proposes a Sweep if that would delete a key.
func (l *Leader) sweep(now wire.Time) {
	e := &l.expiry
	if e.sweeping || now < e.next {
		return
	}
	e.overdue = txn.Work{}
	if at, ok := l.sweepDeadline(); !ok || at > now {
		e.yieldsTo = nil
		return
	}
	e.next = now.Add(sweepInterval)
	if l.sweepYields() {
		return
	}
	for key, locked := range l.state.Due(l.wall() - txn.Timestamp(overdueAfter)) {
		if len(e.overdue.Writes) == maxOverdue {
			break
		}
		if locked || l.claims.Locked(key) {
			e.overdue.Writes = append(e.overdue.Writes, txn.Write{Key: key})
		}
	}
	for _, locked := range l.state.Due(l.wall()) {
		if !locked {
			e.sweeping, e.yieldsTo = true, nil
			l.proposeOwn(wire.KindSweep, twopc.SweepBody.Append(nil, &twopc.Sweep{Until: l.wall(), Shift: l.state.Store().Shift()}))
			return
		}
		e.next = e.next.Add(lockedRest)
	}
}

// refuseIfOverdue logs a refusal before a Prepare that would lock an overdue key. Otherwise a key
// would never expire while the transactions that read it overlap. Its client sees a conflict, as it
// would if the key had expired in time.
func (l *Leader) refuseIfOverdue(c participant.Command) {
	if p, ok := c.(*participant.Prepare); ok && len(l.expiry.overdue.Writes) > 0 && occ.Conflict(&l.expiry.overdue, p.Work()) {
		l.logRefusal(c)
	}
}

// sweepYields reports whether a Sweep waits for a run that has read a key that is due. Otherwise a
// transaction could never commit if keys expire during each of its runs. A Sweep waits for one turn
// at most.
func (l *Leader) sweepYields() bool {
	e := &l.expiry
	if p := e.yieldsTo; p != nil {
		return l.now < e.yieldsUntil && l.turns.find(p.rank, p.read.from.Ticket.Credential) != nil
	}
	if len(l.turns.granted) == 0 {
		return false
	}
	for key := range l.state.Due(l.wall()) {
		if p := l.turns.runningAt(key); p != nil {
			e.yieldsTo, e.yieldsUntil = p, l.now.Add(turn.MaxLength)
			return true
		}
	}
	return false
}
