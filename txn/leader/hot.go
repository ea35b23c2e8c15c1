package leader

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/participant"
)

// The leader's part of docs/design/hot-keys.md: last Prepares, and announcements.

// maxUncommitted is how many values of an answer can be marked as uncommitted.
const maxUncommitted = 64

// useHotKeys tells the concurrency manager whether a new transaction commits last. In a pipelined
// turn the command is also its own announcement, unless it is about to fail.
func (l *Leader) useHotKeys(r *request) {
	c := &r.order
	if c.Rank == 0 && !r.isLast() || l.willBeDenied(r) {
		return
	}
	if r.isLast() {
		l.traffic.LastPrepares++
		m := &r.command.(*participant.Prepare).Message
		c.Last = m.Last < max(l.state.Clock(), l.state.Reach(l.wall()))
		c.Awaited = m.Awaited
		l.order.KeepHot(l.now, c.Work, func(key []byte) bool {
			v, _ := l.state.Store().Latest(key)
			return v.Time > m.Last
		})
	}
	p := l.order.Turn(c.Rank, c.User)
	if p != nil && p.Pipelined && l.state.ReadsHold(c.Work) {
		l.order.Announce(l.now, p, c.Work.Writes)
	}
}

// isLast reports whether the command is a Prepare for which all others have voted.
func (r *request) isLast() bool {
	p, ok := r.command.(*participant.Prepare)
	return ok && p.Message.Last != 0
}

// votesProvisionally reports whether the sender of a command gets its status before the disks have
// it. A vote on a version that is not durable could meet that of a shard which has aborted the
// other half. The last vote cannot, because the others were on disk before.
func (r *request) votesProvisionally(shard *duty.Shard, status txn.Status) bool {
	isVote := status == txn.StatusYes || status == txn.StatusNo
	switch {
	case !r.takesProvisional():
		return false
	case r.isLast():
		return isVote || status == txn.StatusCommitted
	}
	return isVote && !shard.TouchesNotDurable(r.work())
}

// takeUncommitted replaces the next value of an answer by an announced one, if the read takes
// those.
func (r *read) takeUncommitted(order *concurrency.Manager, reply *txn.ReadReply, key []byte, v *txn.Value) {
	if r.pipelined == nil || len(reply.Values) >= maxUncommitted {
		return
	}
	if announced, found := order.Uncommitted(r.pipelined, key); found {
		*v = announced
		reply.Uncommitted |= 1 << len(reply.Values)
	}
}

// mayWrite reports whether a caller has the right to make some writes.
func (u *users) mayWrite(from wire.Caller, writes []txn.Write) bool {
	user := u.user(from.Ticket.Credential)
	return !slices.ContainsFunc(writes, func(w txn.Write) bool { return !user.MayWrite(w.Key) })
}

// durableState is the state for the concurrency manager. Reads of the past wait for its clock.
type durableState struct {
	participant.Locks
	notDurable *duty.NotDurable
}

// Clock returns the time up to which the past can be read.
func (s durableState) Clock() txn.Timestamp {
	return min(s.Locks.Clock(), s.notDurable.DurableThrough())
}
