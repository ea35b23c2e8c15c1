// Package rollback is the coordinated rollback, at the leader of a shard.
//
// After a power loss each shard may have lost another part of its last moment.
// A transaction over two shards can then be committed in one, and lost in the other. Before a shard
// serves again, it removes such transactions, and everything that it committed later.
//
// Each shard computes a cut, the time from which on it rolls back. Its own rollback can split
// further transactions. So all shards compute their cuts in rounds, each from the cuts of all
// shards in the round before, until no cut changes. A shard lacks a transaction if
//
//   - its log ended before the commit time, or its cut is not after the commit time, and
//   - the transaction was not prepared there, or its vote is not before the cut.
//
// If the power fails again, some shards may have rolled back, and others not. So a shard remembers
// its last losses, and lacks a transaction that it has lost in any of them.
//
// The answers depend only on what the logs held when the generations began. So a new leader, and a
// shard that comes later, finds the same cuts. Nobody removes anything that is older than the
// oldest entry that was lost.
//
// All this is needed only while some shard votes before its disks have the vote, and after an
// accepted loss. Otherwise a shard asks nobody, see commitsInDoubt.
package rollback

import (
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
)

// loadedPerSecond is about how fast a slow node loads its data.
const loadedPerSecond = 64 << 20

// patienceFor returns how long a shard of some size waits for others. They may still be loading,
// one after the other, and hashing makes them about as large.
func patienceFor(bytes, shards int64) wire.Duration {
	return times.RollbackPatience + wire.Duration(bytes*(shards-1)/loadedPerSecond)*wire.Second
}

// Search is the search for the cut, in one term. Until it begins, it only answers other shards.
type Search struct {
	Shard *duty.Shard

	until    wire.Time // when to go on without those that have not answered
	patience wire.Duration
	commits  []participant.RecentCommit
	cuts     []txn.Timestamp // by round
	others   []peer
	// found is the command with the result, or nil.
	found []byte
}

// peer is another shard, and what it has answered.
type peer struct {
	shard   wire.ShardID
	request *route.Request // nil if it has answered in this round
	// generation and losses are known when it has answered once.
	generation wire.Generation
	losses     []loss
	// cut is that of the last round in which it answered, and before that of the previous one.
	cut, before txn.Timestamp
}

// loss is what another shard has lost at one time.
type loss struct {
	twopc.Loss
	prepared map[txn.ID]txn.Timestamp
}

// commitsInDoubt returns the commits of which another shard may have lost its part. After a cold
// start at [feature.Whole] there are none: all their votes are on disk. Only a cold start
// carries the ownership of the slots into the new generation.
func commitsInDoubt(state *participant.Reader) []participant.RecentCommit {
	cold := state.Ownership().Generation == state.Generation()
	if cold && state.Level() >= feature.Whole {
		return nil
	}
	return state.EndingCommits()
}

// Begin asks the other shards of the bootstrap. A shard without commits in doubt has nothing to
// roll back, whatever they have lost.
func (b *Search) Begin(now wire.Time, replicas func(wire.ShardID) int) {
	patience := patienceFor(b.Shard.State.Memory(), int64(b.Shard.State.Shards()))
	*b = Search{Shard: b.Shard, until: now.Add(patience), patience: patience, commits: commitsInDoubt(b.Shard.State), cuts: []txn.Timestamp{twopc.Never}}
	for g := range wire.ShardID(b.Shard.State.Shards()) {
		if g != b.Shard.State.Shard() && len(b.commits) > 0 && replicas(g) > 0 {
			b.others = append(b.others, peer{shard: g, cut: twopc.Never})
		}
	}
	b.askForCuts(now)
}

// askForCuts begins a round.
func (b *Search) askForCuts(now wire.Time) {
	sender := b.Shard.Others
	for i := range b.others {
		p := &b.others[i]
		p.before = p.cut
		question := twopc.RollbackInquiry{Of: p.shard, Generation: b.Shard.State.Generation(), Round: b.round()}
		p.request = &route.Request{Kind: wire.KindRollbackInquiry, Shard: sender.Shard(p.shard), Body: twopc.RollbackInquiryBody.Append(nil, &question)}
		sender.Send(now, p.request)
	}
}

// round returns the number of the present round.
func (b *Search) round() uint32 { return uint32(len(b.cuts) - 1) }

// Began returns since when the shard has waited for other shards.
func (b *Search) Began() wire.Time { return b.until.Add(-b.patience) }

// Awaited returns the shards that have not answered in this round.
func (b *Search) Awaited() (shards []wire.ShardID) {
	for i := range b.others {
		if b.others[i].request != nil {
			shards = append(shards, b.others[i].shard)
		}
	}
	return shards
}

// Tick retransmits questions, ends rounds, and proposes the result.
func (b *Search) Tick(now wire.Time) (duties duty.List) {
	b.Shard.Others.Tick(now)
	if now >= b.until {
		b.stopAwaiting(now)
	}
	for b.found == nil && len(b.Awaited()) == 0 {
		b.endRound(now)
	}
	if b.found != nil {
		duties.Propose(wire.KindRollback, b.found)
	}
	return duties
}

// stopAwaiting goes on without the shards that have not answered in this round.
func (b *Search) stopAwaiting(now wire.Time) {
	b.until = now.Add(b.patience)
	b.others = slices.DeleteFunc(b.others, func(p peer) bool {
		if p.request != nil {
			b.Shard.Others.Stop(p.request)
		}
		return p.request != nil
	})
}

// endRound computes the next cut. If no cut has changed since the previous round, the last ones are
// the result.
func (b *Search) endRound(now wire.Time) {
	last, changed := len(b.cuts)-1, len(b.cuts) == 1
	for i := range b.others {
		changed = changed || b.others[i].cut != b.others[i].before
	}
	if len(b.others) == 0 || !changed && b.cuts[last] == b.cuts[last-1] {
		b.found = twopc.RollbackBody.Append(nil, &twopc.Rollback{Cuts: b.cuts, Split: b.countSplit()})
		return
	}
	cut, horizon := twopc.Never, b.Shard.State.Ending().Horizon
	for i := range b.commits {
		if c := &b.commits[i]; c.Time < cut && c.Time > horizon && b.some((*peer).lacks, c) {
			cut = c.Time
		}
	}
	b.cuts = append(b.cuts, cut)
	b.askForCuts(now)
}

// lacks reports whether a transaction took part in the shard and is not there any more. It is there
// if the shard has not lost data since.
func (p *peer) lacks(c *participant.RecentCommit) bool {
	i := slices.IndexFunc(c.Members, func(m twopc.Member) bool { return m.Shard == p.shard })
	return i >= 0 && slices.ContainsFunc(p.losses, func(l loss) bool { return c.Members[i].Generation < l.Generation && l.took(c) })
}

func (l *loss) took(c *participant.RecentCommit) bool {
	vote, prepared := l.prepared[c.ID]
	return (c.Time > l.End || c.Time >= l.Cut) && (!prepared || vote >= l.Cut)
}

func (p *peer) learnLosses(all []twopc.Loss) {
	p.losses = nil
	for _, l := range all {
		prepared := make(map[txn.ID]txn.Timestamp, len(l.Prepared))
		for _, v := range l.Prepared {
			prepared[v.ID] = v.Time
		}
		p.losses = append(p.losses, loss{l, prepared})
	}
}

// some reports whether something is true of another shard and a transaction.
func (b *Search) some(is func(*peer, *participant.RecentCommit) bool, c *participant.RecentCommit) bool {
	return slices.ContainsFunc(b.others, func(p peer) bool { return is(&p, c) })
}

// countSplit counts the transactions of which a part remains. They are removed here, and remain in
// a shard that has kept running. Or another shard has lost them, and this one no longer has the
// versions before them.
func (b *Search) countSplit() (n uint64) {
	cut := b.cuts[len(b.cuts)-1]
	for i := range b.commits {
		c, remains := &b.commits[i], (*peer).keeps
		if c.Time < cut {
			remains = (*peer).lacks
		}
		if b.some(remains, c) {
			n++
		}
	}
	return n
}

// keeps reports whether a transaction took part in the shard, which has not lost data since.
func (p *peer) keeps(c *participant.RecentCommit) bool {
	return slices.ContainsFunc(c.Members, func(m twopc.Member) bool { return m.Shard == p.shard && m.Generation == p.generation })
}

// Answer answers the question of another shard to the leader of a view.
func (b *Search) Answer(from wire.Addr, view wire.View, m *twopc.RollbackInquiry) duty.List {
	answer := twopc.RollbackReply{Asked: m.Generation, Round: m.Round, Generation: b.Shard.State.Generation()}
	action, serves := duty.Reply, len(b.cuts) == 0
	ending, cuts := b.Shard.State.Ending(), b.cuts
	if ending != nil && serves {
		cuts = ending.Cuts
	}
	switch {
	case m.Round == LevelRound && serves:
		// When the answer leaves, the disks have all votes that this shard has given below its
		// level, and its last rollback.
		answer.Level = b.Shard.State.Level()
		action = duty.ReplyFromDisk
	case ending == nil:
	case int(m.Round) >= len(cuts) && !serves && b.found == nil:
		answer.Reason, answer.View = txn.ReasonWaited, view
	default:
		answer.Losses = b.losses(m.Round == 0)
		answer.Losses[len(answer.Losses)-1].Cut = cuts[min(int(m.Round), len(cuts)-1)]
	}
	return duty.List{{Action: action, To: from, Kind: wire.KindRollbackReply, Body: twopc.RollbackReplyBody.Append(nil, &answer)}}
}

// losses returns what this shard has lost. The last cut may not be known yet.
func (b *Search) losses(withPrepared bool) (all []twopc.Loss) {
	for _, e := range b.Shard.State.Endings() {
		lost := twopc.Loss{Generation: e.Generation, End: e.Time}
		if withPrepared {
			lost.Prepared = e.Prepared
		}
		if n := len(e.Cuts); n > 0 {
			lost.Cut = e.Cuts[n-1]
		}
		all = append(all, lost)
	}
	return all
}

// Answered takes the answer of another shard.
func (b *Search) Answered(now wire.Time, from route.Target, m *twopc.RollbackReply) {
	i := slices.IndexFunc(b.others, func(p peer) bool { return p.shard == from.Shard })
	if i < 0 || b.others[i].request == nil || m.Asked != b.Shard.State.Generation() || m.Round != b.round() {
		return // a late answer
	}
	p, sender := &b.others[i], b.Shard.Others
	if m.Reason != 0 {
		b.Shard.Others.Repeat(now, p.request, from, m.Reason, m.View)
		return
	}
	p.request.Answered(now, from.Replica)
	sender.Stop(p.request)
	p.request, p.generation = nil, m.Generation
	if m.Round == 0 {
		p.learnLosses(m.Losses)
	}
	if n := len(p.losses); n > 0 && n == len(m.Losses) {
		p.cut = m.Losses[n-1].Cut
		p.losses[n-1].Cut = p.cut
	}
	if len(b.Awaited()) == 0 {
		b.endRound(now)
	}
}
