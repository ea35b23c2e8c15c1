package leader

import (
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// role is what a replica does with requests.
type role uint8

const (
	following   role = iota // sends clients to the leader
	elected                 // leads, but cannot serve before its log is chosen and applied: asks clients to wait
	rollingBack             // leads after a loss of data, and finds out what to roll back, see package rollback
	raising                 // leads a shard below the oldest feature level that serves, see floor.go
	leading
)

// Lead begins a term: this replica leads the view and has applied its log. It serves when the
// shard has no rollback to do, and has reached [feature.Oldest].
func (l *Leader) Lead(now wire.Time, view wire.View) {
	l.now = now
	switch {
	case l.role >= rollingBack && l.view == view:
	case l.state.RollbackDue():
		l.setRole(rollingBack, view)
		l.rollback.Begin(now, l.cfg.Replicas)
	case l.state.Level() < feature.Oldest:
		l.setRole(raising, view)
		l.levels.began = now
		l.levels.poll.Begin(now, l.cfg.Replicas)
	default:
		l.setRole(leading, view)
		l.recovery.SuperviseAll(now)
		l.keepLast(0) // for the readers that have just begun at the last leader
	}
}

// Elect means that this replica leads the view but cannot serve yet. It asks clients to try again.
func (l *Leader) Elect(view wire.View) { l.setRole(elected, view) }

// Follow means that this replica does not lead. Waiting requests are sent to the leader of the
// view. Proposed commands may still be chosen, so that they get no answer. Their clients ask the
// next leader.
func (l *Leader) Follow(view wire.View) { l.setRole(following, view) }

// Restored must be called after the state was replaced. That never happens to a leader.
func (l *Leader) Restored() {
	if l.role >= rollingBack {
		panic("leader: the state of a leader was replaced")
	}
	l.setRole(l.role, l.view)
}

// setRole ends the term, if there is one.
func (l *Leader) setRole(to role, view wire.View) {
	l.role, l.view = to, view
	l.refuseWaiting(l.notLeading())
	l.reset()
}

// notLeading returns why a replica in this role takes no requests. After a change of view a new
// leader refuses with it the requests that waited in the last term.
func (l *Leader) notLeading() *txn.Refusal {
	why := &txn.Refusal{Reason: txn.ReasonNotReady}
	if l.role == following {
		why.Reason = txn.ReasonNotLeader
	}
	switch {
	case l.lost:
		why.Reason = txn.ReasonDataLoss
	case l.role == rollingBack:
		why.Detail = "the shard finds out which transactions other shards have lost"
	case l.role == raising:
		why.Detail = l.levels.whyRaising()
	case l.role == following && l.view.Epoch().Configuration() > 0:
		why.Detail = txn.MembersChanged
	}
	return why
}

// SetLost sets whether the shard has lost its data. It only changes how requests are refused.
func (l *Leader) SetLost(lost bool) { l.lost = lost }

// SetHasCopy sets whether this replica has a state that it may show to those who ask for a copy.
func (l *Leader) SetHasCopy(hasCopy bool) { l.hasCopy = hasCopy }

// SetTime sets the boot-time clock and the wall clocks of the shard. It must be called before
// entries are applied.
func (l *Leader) SetTime(now wire.Time, wall txn.Timestamp) {
	l.now, l.wallAhead = now, wall-txn.Timestamp(now)
}

// wall returns the time according to the wall clocks of the shard.
func (l *Leader) wall() txn.Timestamp { return txn.Timestamp(l.now) + l.wallAhead }

// Wall returns that time in nanoseconds since the Unix epoch. It returns 0 if this replica does not
// lead, because it may then know too few clocks.
func (l *Leader) Wall() int64 {
	if l.role != leading {
		return 0
	}
	return int64(l.wall())
}
