package leader

import (
	"slices"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// Coordinated rollback. After a power cut each shard may have lost another part of its last moment.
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

const (
	// rollbackPatience is how long a shard with little data waits for others. It then serves
	// without their answers. A transaction of which they have lost a part remains here.
	rollbackPatience = 120 * wire.Second
	// loadedPerSecond is about how fast a slow node loads its data.
	loadedPerSecond = 64 << 20
)

// patienceFor returns how long a shard of some size waits for others. They may still be loading,
// one after the other, and hashing makes them about as large.
func patienceFor(bytes, shards int64) wire.Duration {
	return rollbackPatience + wire.Duration(bytes*(shards-1)/loadedPerSecond)*wire.Second
}

// rollback is the state of the search for the cut, in one term.
type rollback struct {
	until    wire.Time // when to go on without those that have not answered
	patience wire.Duration
	commits  []participant.RecentCommit
	cuts     []txn.Timestamp // by round
	others   []rollbackPeer
	// found is the command with the result, or nil.
	found []byte
}

// rollbackPeer is another shard, and what it has answered.
type rollbackPeer struct {
	group   wire.GroupID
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
// start at [participant.WholeLevel] there are none: all their votes are on disk. Only a cold start
// carries the ownership of the slots into the new generation.
func commitsInDoubt(state *participant.Reader) []participant.RecentCommit {
	cold := state.Ownership().Generation == state.Generation()
	if cold && state.Level() >= participant.WholeLevel {
		return nil
	}
	return state.EndingCommits()
}

// beginRollback asks all other shards. A shard without commits in doubt has nothing to roll back,
// whatever they have lost.
func (l *Leader) beginRollback(now wire.Time) {
	patience := patienceFor(l.state.Memory(), int64(l.state.Shards()))
	b := rollback{until: now.Add(patience), patience: patience, commits: commitsInDoubt(l.state), cuts: []txn.Timestamp{twopc.Never}}
	for g := range wire.GroupID(l.state.Shards()) {
		if g != l.state.Group() && len(b.commits) > 0 && l.cfg.Replicas(g) > 0 {
			b.others = append(b.others, rollbackPeer{group: g, cut: twopc.Never})
		}
	}
	l.rollback = b
	l.askForCuts(now)
}

// askForCuts begins a round.
func (l *Leader) askForCuts(now wire.Time) {
	sender := l.shard.Others
	for i := range l.rollback.others {
		p := &l.rollback.others[i]
		p.before = p.cut
		question := twopc.RollbackInquiry{Of: p.group, Generation: l.state.Generation(), Round: l.rollback.round()}
		p.request = &route.Request{Kind: wire.KindRollbackInquiry, Group: sender.Group(p.group), Body: twopc.RollbackInquiryBody.Append(nil, &question)}
		sender.Send(now, p.request)
	}
}

// round returns the number of the present round.
func (b *rollback) round() uint32 { return uint32(len(b.cuts) - 1) }

// awaited returns the shards that have not answered in this round.
func (b *rollback) awaited() (groups []wire.GroupID) {
	for i := range b.others {
		if b.others[i].request != nil {
			groups = append(groups, b.others[i].group)
		}
	}
	return groups
}

// rollbackTick repeats questions, ends rounds, and proposes the result.
func (l *Leader) rollbackTick(now wire.Time) {
	b := &l.rollback
	l.shard.Others.Tick(now)
	if now >= b.until {
		l.stopAwaiting(now)
	}
	for b.found == nil && len(b.awaited()) == 0 {
		l.endRound(now)
	}
	if b.found != nil {
		l.proposeOwn(wire.KindRollback, b.found)
	}
}

// stopAwaiting goes on without the shards that have not answered in this round.
func (l *Leader) stopAwaiting(now wire.Time) {
	b := &l.rollback
	b.until = now.Add(b.patience)
	b.others = slices.DeleteFunc(b.others, func(p rollbackPeer) bool {
		if p.request != nil {
			l.shard.Others.Stop(p.request)
		}
		return p.request != nil
	})
}

// endRound computes the next cut. If no cut has changed since the previous round, the last ones are
// the result.
func (l *Leader) endRound(now wire.Time) {
	b := &l.rollback
	last, changed := len(b.cuts)-1, len(b.cuts) == 1
	for i := range b.others {
		changed = changed || b.others[i].cut != b.others[i].before
	}
	if len(b.others) == 0 || !changed && b.cuts[last] == b.cuts[last-1] {
		b.found = twopc.RollbackBody.Append(nil, &twopc.Rollback{Cuts: b.cuts, Split: b.countSplit()})
		return
	}
	cut, horizon := twopc.Never, l.state.Ending().Horizon
	for i := range b.commits {
		if c := &b.commits[i]; c.Time < cut && c.Time > horizon && b.some((*rollbackPeer).lacks, c) {
			cut = c.Time
		}
	}
	b.cuts = append(b.cuts, cut)
	l.askForCuts(now)
}

// lacks reports whether a transaction took part in the shard and is not there any more. It is there
// if the shard has not lost data since.
func (p *rollbackPeer) lacks(c *participant.RecentCommit) bool {
	i := slices.IndexFunc(c.Members, func(m twopc.Member) bool { return m.Group == p.group })
	return i >= 0 && slices.ContainsFunc(p.losses, func(l loss) bool { return c.Members[i].Generation < l.Generation && l.took(c) })
}

func (l *loss) took(c *participant.RecentCommit) bool {
	vote, prepared := l.prepared[c.ID]
	return (c.Time > l.End || c.Time >= l.Cut) && (!prepared || vote >= l.Cut)
}

func (p *rollbackPeer) learnLosses(all []twopc.Loss) {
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
func (b *rollback) some(is func(*rollbackPeer, *participant.RecentCommit) bool, c *participant.RecentCommit) bool {
	return slices.ContainsFunc(b.others, func(p rollbackPeer) bool { return is(&p, c) })
}

// countSplit counts the transactions of which a part remains. They are removed here, and remain in
// a shard that has kept running. Or another shard has lost them, and this one no longer has the
// versions before them.
func (b *rollback) countSplit() (n uint64) {
	cut := b.cuts[len(b.cuts)-1]
	for i := range b.commits {
		c, remains := &b.commits[i], (*rollbackPeer).keeps
		if c.Time < cut {
			remains = (*rollbackPeer).lacks
		}
		if b.some(remains, c) {
			n++
		}
	}
	return n
}

// keeps reports whether a transaction took part in the shard, which has not lost data since.
func (p *rollbackPeer) keeps(c *participant.RecentCommit) bool {
	return slices.ContainsFunc(c.Members, func(m twopc.Member) bool { return m.Group == p.group && m.Generation == p.generation })
}

// RollbackState describes a rollback for operators.
type RollbackState struct {
	// Awaited are the shards that must answer before this one can serve. It has waited since Began.
	Awaited []wire.GroupID
	Began   wire.Time
	// Writes and Split are those of [participant.Counts]. Since is the time from which on the last
	// rollback has removed writes, or [twopc.Never].
	Writes, Split uint64
	Since         txn.Timestamp
}

// Rollback returns the state of the rollback.
func (l *Leader) Rollback() RollbackState {
	counts := l.state.Stats().Counts
	out := RollbackState{Awaited: l.rollback.awaited(), Began: l.rollback.until.Add(-l.rollback.patience), Writes: counts.RolledBack, Split: counts.Split, Since: twopc.Never}
	if e := l.state.Ending(); e != nil && len(e.Cuts) > 0 {
		out.Since = e.Cuts[len(e.Cuts)-1]
	}
	return out
}

// endRollback begins to serve, when the result is applied.
func (l *Leader) endRollback() {
	l.setRole(leading, l.view)
	l.recovery.SuperviseAll(l.now)
}

// RollbackInquiry answers the question of another shard. The caller has checked that it comes from
// there.
func (l *Leader) RollbackInquiry(now wire.Time, from wire.Addr, body []byte) {
	l.now = now
	var m twopc.RollbackInquiry
	if twopc.RollbackInquiryBody.Decode(body, &m) != nil || m.Of != l.state.Group() {
		l.ignored++
		return
	}
	answer := twopc.RollbackReply{Asked: m.Generation, Round: m.Round, Generation: l.state.Generation()}
	ending, cuts := l.state.Ending(), l.rollback.cuts
	if ending != nil && l.role == leading {
		cuts = ending.Cuts
	}
	switch {
	case l.role < rollingBack:
		answer.Reason, answer.View = l.notLeading().Reason, l.view
	case m.Round == levelRound && l.role == leading:
		l.levels.tell(l, wire.Caller{Addr: from}, answer)
		return
	case ending == nil:
	case int(m.Round) >= len(cuts) && l.role == rollingBack && l.rollback.found == nil:
		answer.Reason, answer.View = txn.ReasonWaited, l.view
	default:
		answer.Losses = l.losses(m.Round == 0)
		answer.Losses[len(answer.Losses)-1].Cut = cuts[min(int(m.Round), len(cuts)-1)]
	}
	l.reply(wire.Caller{Addr: from}, wire.KindRollbackReply, twopc.RollbackReplyBody.Append(nil, &answer))
}

// losses returns what this shard has lost. The last cut may not be known yet.
func (l *Leader) losses(withPrepared bool) (all []twopc.Loss) {
	for _, e := range l.state.Endings() {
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

// RollbackReply takes the answer of another shard. The caller has checked that it comes from there.
func (l *Leader) RollbackReply(now wire.Time, from route.Target, body []byte) {
	l.now = now
	b, m := &l.rollback, twopc.RollbackReply{}
	if twopc.RollbackReplyBody.Decode(body, &m) != nil {
		l.ignored++
		return
	}
	if m.Round == levelRound {
		l.levels.learn(l, from, &m)
		return
	}
	i := slices.IndexFunc(b.others, func(p rollbackPeer) bool { return p.group == from.Group })
	if i < 0 || b.others[i].request == nil || m.Asked != l.state.Generation() || m.Round != b.round() {
		return // a late answer
	}
	p, sender := &b.others[i], l.shard.Others
	if m.Reason != 0 {
		l.shard.Others.Repeat(now, p.request, from, m.Reason, m.View)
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
	if len(b.awaited()) == 0 {
		l.endRound(now)
	}
}
