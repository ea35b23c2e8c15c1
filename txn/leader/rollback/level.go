package rollback

import (
	"math"
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
)

// LevelRound is the round of a [twopc.RollbackInquiry] that asks for the feature level. A shard
// that has a rollback to do answers without a level.
const LevelRound = math.MaxInt32

// LevelPoll guards the raise of old data to [feature.Whole], in one term. From that level on, a
// shard does not roll back after a power loss. So it first asks the other shards of the bootstrap
// whether they have [feature.Disks] on disk, and with it all their earlier votes. Shards that were
// added later have never run a version without that level.
//
// The poll needs no answer from a shard that has lost its data, because no vote is left there. Like
// the [Search], it goes on without a shard that stays silent.
type LevelPoll struct {
	Shard *duty.Shard

	patience wire.Duration
	awaited  []polled
}

// polled is a shard that has not reported the level yet.
type polled struct {
	shard   wire.ShardID
	request *route.Request
	heard   wire.Time // when its leader has last answered, or the poll has begun
}

// Begin asks the other shards. A shard that has no part in a transaction over several shards asks
// nobody, because it has nothing to roll back. That is true of every new shard.
func (p *LevelPoll) Begin(now wire.Time, replicas func(wire.ShardID) int) {
	state := p.Shard.State
	if state.Level() >= feature.Whole || !state.SharesTransactions() {
		return
	}
	p.patience = patienceFor(state.Memory(), int64(state.Shards()))
	for g := range wire.ShardID(state.Shards()) {
		if g != state.Shard() && replicas(g) > 0 {
			question := twopc.RollbackInquiry{Of: g, Generation: state.Generation(), Round: LevelRound}
			request := p.Shard.Others.Ask(now, g, wire.KindRollbackInquiry, twopc.RollbackInquiryBody.Append(nil, &question))
			p.awaited = append(p.awaited, polled{g, request, now})
		}
	}
}

// Limit returns the highest level that the shard may take now, up to a wanted one. While it waits
// for others, that includes [feature.Disks], because they may wait for it in turn.
func (p *LevelPoll) Limit(wanted wire.Level) wire.Level {
	if len(p.awaited) > 0 {
		return min(wanted, feature.Whole-1)
	}
	return wanted
}

// Awaited returns the shards for which the poll waits.
func (p *LevelPoll) Awaited() (shards []wire.ShardID) {
	for _, o := range p.awaited {
		shards = append(shards, o.shard)
	}
	return shards
}

// Tick retransmits the questions, and gives up the shards that have been silent for too long.
func (p *LevelPoll) Tick(now wire.Time) {
	p.Shard.Others.Tick(now)
	for i := len(p.awaited) - 1; i >= 0; i-- {
		if now.Sub(p.awaited[i].heard) >= p.patience {
			p.finish(i)
		}
	}
}

// Answered takes an answer to the poll.
func (p *LevelPoll) Answered(now wire.Time, from route.Target, m *twopc.RollbackReply) {
	i := slices.IndexFunc(p.awaited, func(o polled) bool { return o.shard == from.Shard })
	switch {
	case i < 0: // a late answer
	case m.Reason == txn.ReasonDataLoss:
		p.finish(i)
	case m.Reason != 0:
		p.Shard.Others.Repeat(now, p.awaited[i].request, from, m.Reason, m.View)
	case m.Level < feature.Disks:
		p.awaited[i].heard = now
		p.Shard.Others.BackOff(now, p.awaited[i].request)
	default:
		p.finish(i)
	}
}

func (p *LevelPoll) finish(i int) {
	p.Shard.Others.Stop(p.awaited[i].request)
	p.awaited = slices.Delete(p.awaited, i, i+1)
}
