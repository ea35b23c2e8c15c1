package recovery

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// A power loss can undo a change of a vote's standing. So the leader ends a withdrawn vote, and
// commits from its own binding vote, only when the disks have that standing.

// awaitedVote is a transaction whose standing is on disk when the disks have an op.
type awaitedVote struct {
	id txn.ID
	op wire.Op
}

// awaitDisks lets [Recovery.FollowDisks] go on with a transaction when the applied state is on
// disk.
func (r *Recovery) awaitDisks(id txn.ID) {
	r.awaited = append(r.awaited, awaitedVote{id, r.shard.State.Applied()})
}

// AwaitedOp returns the op that the disks must reach for transactions to go on, or 0.
func (r *Recovery) AwaitedOp() wire.Op {
	if len(r.awaited) == 0 {
		return 0
	}
	return r.awaited[len(r.awaited)-1].op
}

// FollowDisks goes on with the transactions whose standing the disks have reached.
func (r *Recovery) FollowDisks(now wire.Time) duty.List {
	for len(r.awaited) > 0 && r.shard.Disk.Covers(r.awaited[0].op) {
		id := r.awaited[0].id
		r.awaited = r.awaited[1:]
		if q := r.byID[id]; q != nil {
			r.decide(now, q)
		} else {
			r.endWithdrawn(id)
		}
	}
	return r.duties.Take()
}

// noteWithdrawn takes a withdrawn vote. No other participant has to be asked about it.
func (r *Recovery) noteWithdrawn(now wire.Time, id txn.ID) {
	if q := r.byID[id]; q != nil {
		r.giveUp(now, q)
	}
	h := r.debts.holders[id]
	if h.withdrawnAt == 0 {
		h.withdrawnAt = r.shard.State.Applied()
		r.debts.holders[id] = h
		r.awaitDisks(id)
	}
	r.endWithdrawn(id)
}

// endWithdrawn releases the locks of a transaction if its withdrawal is on disk.
func (r *Recovery) endWithdrawn(id txn.ID) {
	if op := r.debts.holders[id].withdrawnAt; op != 0 && r.shard.Disk.Covers(op) {
		r.duties.Propose(wire.KindSettle, twopc.SettleBody.Append(nil, &twopc.Settle{ID: id, Because: r.shard.State.Shard()}))
	}
}

// bind makes the votes for a transaction binding, after all participants have said yes. It reports
// whether all of them are binding on disk.
//
// This shard's vote is first. Otherwise a shard whose disks hang would bind the healthy ones.
func (r *Recovery) bind(now wire.Time, q *inquiry, own *participant.Record) bool {
	if own.Standing == twopc.Withdrawable {
		r.duties.Propose(wire.KindResolve, twopc.ResolveBody.Append(nil, &twopc.Resolve{ID: q.id, Bind: true, Credential: own.Credential}))
		return false
	}
	if own.Standing == twopc.Withdrawn { // by a later command of the same entry
		return false
	}
	if q.boundAt == 0 {
		q.boundAt = r.shard.State.Applied()
		r.awaitDisks(q.id)
	}
	if !r.shard.Disk.Covers(q.boundAt) {
		return false
	}
	all := true
	for i := range q.asked {
		if a := &q.asked[i]; a.standing == twopc.Withdrawable {
			*a = asked{Member: a.Member, binds: true}
			r.ask(now, q, a, own)
			all = false
		}
	}
	return all
}
