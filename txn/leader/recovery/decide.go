package recovery

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// decide proposes what follows from the answers so far.
func (r *Recovery) decide(now wire.Time, q *inquiry) {
	vote, ok := r.shard.State.Find(q.id)
	switch {
	case q.decided:
	case !ok: // its client has returned, and has let the shard forget it
		r.end(q)
	case q.prepared:
		r.decidePrepared(now, q, &vote)
	default:
		r.decideCommitted(q)
	}
}

// decidePrepared settles a prepared transaction. One outcome, no-vote or refusal decides alone. So
// does StatusNone, which counts as a no: a shard forgets a commit only when all participants have
// applied it, and this one has not. If all votes are yes, it makes them binding, and then the
// transaction commits.
//
// If a participant has lost its data and nothing else decides, only the coordinator may know the
// lost vote. It may have reported a commit already. Then the others first freeze the transaction,
// each in its log, so that the coordinator can settle it nowhere any more. When all of them have,
// and none had an outcome before, they abort it. So they agree. What is given up was lost in part
// already. A transaction can be frozen although nobody has lost it, see [participant.Rollback].
func (r *Recovery) decidePrepared(now wire.Time, q *inquiry, vote *participant.Record) {
	commit := twopc.Settle{ID: q.id, Commit: true, Time: vote.Time, Frozen: q.frozen}
	waiting, lost := false, vote.Standing == twopc.Doubtful
	for i := range q.asked {
		a := &q.asked[i]
		switch a.status {
		case txn.StatusYes:
			commit.Time, commit.Because = max(commit.Time, a.time), a.Shard
			lost = lost || a.standing == twopc.Doubtful
		case txn.StatusCommitted:
			r.settle(q, &twopc.Settle{ID: q.id, Commit: true, Time: a.time, Because: a.Shard, Frozen: q.frozen})
			return
		case txn.StatusNo, txn.StatusRefused, txn.StatusAborted, txn.StatusNone:
			r.settle(q, &twopc.Settle{ID: q.id, Because: a.Shard, Frozen: q.frozen})
			return
		case txn.StatusLost:
			lost = true
		default:
			waiting = true
		}
	}
	if lost && (waiting || !q.frozen) {
		r.undecidable[q.id] = true
	}
	switch {
	case waiting:
	case lost && q.frozen:
		r.settle(q, &twopc.Settle{ID: q.id, Because: r.shard.State.Shard(), Frozen: true})
	case lost:
		r.conclude(q, wire.KindResolve, twopc.ResolveBody.Append(nil, &twopc.Resolve{ID: q.id, Freeze: true}))
	case r.bind(now, q, vote):
		r.settle(q, &commit)
	}
}

func (r *Recovery) settle(q *inquiry, outcome *twopc.Settle) {
	if outcome.Frozen && !outcome.Commit {
		r.skipLostVotes(q.id)
	}
	r.conclude(q, wire.KindSettle, twopc.SettleBody.Append(nil, outcome))
}

// skipLostVotes moves the clock past the commit timestamp that a transaction would have had. Its
// caller may have got that as the version of its writes, from a vote that another shard has lost.
// No later value of those keys may get the same one.
func (r *Recovery) skipLostVotes(id txn.ID) {
	state := r.shard.State
	vote, _ := state.Find(id)
	steady, shift := state.Steady()
	if to := min(vote.Time+times.LostSpan, state.Reach(steady+shift)-1); to > state.Clock() {
		r.duties.Propose(wire.KindAdvance, twopc.AdvanceBody.Append(nil, &twopc.Advance{To: to}))
	}
}

// decideCommitted forgets a commit when all participants have applied it. StatusNone and StatusLost
// come from participants that have no record of it. They will not ask.
func (r *Recovery) decideCommitted(q *inquiry) {
	for i := range q.asked {
		switch q.asked[i].status {
		case txn.StatusCommitted, txn.StatusNone, txn.StatusLost:
		case 0:
			return // it has not answered
		default:
			// StatusYes: the participant will ask and then apply the commit. A later inquiry will
			// find that. Everything else contradicts the log of this shard.
			if q.asked[i].status != txn.StatusYes {
				r.Contradictions++
			}
			r.end(q)
			return
		}
	}
	r.conclude(q, wire.KindForget, twopc.ForgetBody.Append(nil, &twopc.Forget{ID: q.id}))
}
