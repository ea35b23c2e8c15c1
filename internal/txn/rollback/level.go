package rollback

import (
	"math"

	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/internal/txn/duty"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
)

// Raise raises the feature level of the shard. It stops below [feature.Whole], which ends
// rollbacks after a power cut, until the poll is complete.
func (p *LevelPoll) Raise(now wire.Time, to wire.Level) (duties duty.List) {
	if to >= feature.Whole && p.Shard.State.Level() < feature.Whole && !p.proceed(now) {
		to = feature.Whole - 1
	}
	if to > p.Shard.State.Level() {
		duties.Propose(wire.KindLevel, twopc.LevelBody.Append(nil, &twopc.Level{To: to}))
	}
	return duties
}

// LevelRound is the round of a [twopc.RollbackInquiry] that asks for the feature level. Versions
// that do not know this answer without a level.
const LevelRound = math.MaxInt32

// LevelPoll asks one shard after the other whether it has [feature.Disks] on disk, in one
// term. Shards that were added after the founding have never run a version without that level.
type LevelPoll struct {
	Shard    *duty.Shard
	Replicas func(wire.GroupID) int

	Next    wire.GroupID   // the shards before it have the level
	request *route.Request // to Next, or nil
}

func (p *LevelPoll) advance() {
	if p.request != nil {
		p.Shard.Others.Stop(p.request)
	}
	p.Next, p.request = p.Next+1, nil
}

// proceed continues the poll, and reports whether it is complete.
func (p *LevelPoll) proceed(now wire.Time) bool {
	for ; p.Next < wire.GroupID(p.Shard.State.Shards()); p.advance() {
		if p.Next == p.Shard.State.Group() || p.Replicas(p.Next) == 0 {
			continue
		}
		if p.request == nil {
			question := twopc.RollbackInquiry{Of: p.Next, Generation: p.Shard.State.Generation(), Round: LevelRound}
			p.request = p.Shard.Others.Ask(now, p.Next, wire.KindRollbackInquiry, twopc.RollbackInquiryBody.Append(nil, &question))
		}
		return false
	}
	return true
}

// Answered takes an answer to the poll, and reports whether the poll has advanced.
func (p *LevelPoll) Answered(now wire.Time, from route.Target, m *twopc.RollbackReply) bool {
	switch {
	case p.request == nil || from.Group != p.Next: // a late answer
	case m.Reason != 0:
		p.Shard.Others.Repeat(now, p.request, from, m.Reason, m.View)
	case m.Level < feature.Disks:
		p.Shard.Others.BackOff(now, p.request)
	default:
		p.advance()
		return true
	}
	return false
}
