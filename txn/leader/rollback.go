package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/rollback"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
)

// RollbackState describes a rollback for operators.
type RollbackState struct {
	// Awaited are the shards that must answer before this one can serve. It has waited since Began.
	Awaited []wire.ShardID
	Began   wire.Time
	// Writes and Split are the same as in [participant.Counts]. Since is the time from which on the
	// last rollback has removed writes, or [twopc.Never].
	Writes, Split uint64
	Since         txn.Timestamp
}

// Rollback returns the state of the rollback.
func (l *Leader) Rollback() RollbackState {
	counts := l.state.Stats().Counts
	out := RollbackState{Awaited: l.rollback.Awaited(), Began: l.rollback.Began(), Writes: counts.RolledBack, Split: counts.Split, Since: twopc.Never}
	if e := l.state.Ending(); e != nil && len(e.Cuts) > 0 {
		out.Since = e.Cuts[len(e.Cuts)-1]
	}
	return out
}

// RollbackInquiry answers the question of another shard. The caller has checked that it comes from
// there.
func (l *Leader) RollbackInquiry(now wire.Time, from wire.Addr, body []byte) {
	l.now = now
	var m twopc.RollbackInquiry
	switch {
	case twopc.RollbackInquiryBody.Decode(body, &m) != nil || m.Of != l.state.Shard():
		l.ignored++
	case l.role < rollingBack:
		answer := twopc.RollbackReply{Asked: m.Generation, Round: m.Round, Generation: l.state.Generation(), Reason: l.notLeading().Reason, View: l.view}
		l.reply(wire.Caller{Addr: from}, wire.KindRollbackReply, twopc.RollbackReplyBody.Append(nil, &answer))
	default:
		l.carryOut(l.rollback.Answer(from, l.view, &m))
	}
}

// RollbackReply takes the answer of another shard. The caller has checked that it comes from there.
func (l *Leader) RollbackReply(now wire.Time, from route.Target, body []byte) {
	l.now = now
	var m twopc.RollbackReply
	switch {
	case twopc.RollbackReplyBody.Decode(body, &m) != nil:
		l.ignored++
	case m.Round != rollback.LevelRound:
		l.rollback.Answered(now, from, &m)
	default:
		l.levels.poll.Answered(now, from, &m)
	}
}
