package leader

import (
	"math"

	"github.com/anodekv/anode/internal/txn/duty"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// SetLevel sets the newest feature level that all members of the group know and allow, or 0 if that
// is not known now. The leader raises the level of the shard to it.
func (l *Leader) SetLevel(common wire.Level) { l.level = common }

func (l *Leader) raiseLevel() {
	to := l.level
	if to >= participant.WholeLevel && l.state.Level() < participant.WholeLevel && !l.levels.proceed(l) {
		to = participant.WholeLevel - 1
	}
	if to > l.state.Level() {
		l.proposeOwn(wire.KindLevel, twopc.LevelBody.Append(nil, &twopc.Level{To: to}))
	}
}

// levelRound is the round of a [twopc.RollbackInquiry] that asks for the feature level. Versions
// that do not know this answer without a level.
const levelRound = math.MaxInt32

// levelPoll asks one shard after the other whether it has [participant.DiskLevel] on disk, in one
// term. Shards that were added after the founding have never run a version without that level.
type levelPoll struct {
	next    wire.GroupID   // the shards before it have the level
	request *route.Request // to next, or nil
}

func (p *levelPoll) advance(sender duty.Others) {
	if p.request != nil {
		sender.Stop(p.request)
	}
	*p = levelPoll{next: p.next + 1}
}

// proceed continues the poll, and reports whether it is complete.
func (p *levelPoll) proceed(l *Leader) bool {
	sender := l.shard.Others
	for ; p.next < wire.GroupID(l.state.Shards()); p.advance(sender) {
		if p.next == l.state.Group() || l.cfg.Replicas(p.next) == 0 {
			continue
		}
		if p.request == nil {
			question := twopc.RollbackInquiry{Of: p.next, Generation: l.state.Generation(), Round: levelRound}
			p.request = l.shard.Others.Ask(l.now, p.next, wire.KindRollbackInquiry, twopc.RollbackInquiryBody.Append(nil, &question))
		}
		return false
	}
	return true
}

// tell answers the poll of another shard. When the answer leaves, the disks have all votes
// that this shard has given below its level, and its last rollback.
func (*levelPoll) tell(l *Leader, to wire.Caller, answer twopc.RollbackReply) {
	answer.Level = l.state.Level()
	l.replyFromDisk(to, wire.KindRollbackReply, func(b []byte) []byte { return twopc.RollbackReplyBody.Append(b, &answer) })
}

// learn takes an answer to the poll.
func (p *levelPoll) learn(l *Leader, from route.Target, m *twopc.RollbackReply) {
	switch {
	case p.request == nil || from.Group != p.next: // a late answer
	case m.Reason != 0:
		l.shard.Others.Repeat(l.now, p.request, from, m.Reason, m.View)
	case m.Level < participant.DiskLevel:
		l.shard.Others.BackOff(l.now, p.request)
	default:
		p.advance(l.shard.Others)
		l.raiseLevel()
	}
}
