package sim

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
)

// Situations of runs with the loss of a shard.
const (
	lostWhilePrepared = "group lost while it has transactions prepared with others"
	settledLost       = "transactions abandoned because a group was lost"
	kernelAfterLoss   = "entry stored by a kernel program after an accepted loss"
)

const (
	// lossAfter is how long the cluster runs before the loss. lossWithin limits the wait for a
	// moment in which transactions are prepared in this shard and in others. acceptWithin limits
	// the time until the shard reports the loss.
	lossAfter    = wire.Second
	lossWithin   = 5 * wire.Second
	acceptWithin = 10 * wire.Second
	lossRetry    = 100 * wire.Millisecond
	lossLasts    = 2 * wire.Second
)

// loss is a run in which one shard of several loses its memory. The other shards go on, and hold
// transactions that were prepared with it. The operator accepts the loss. Then every transaction
// must be settled, with the same outcome at all participants that remember it. What the clients saw
// of the other shards must be strictly serializable. An exception are transactions that the lost
// shard took part in shortly before the loss, or that another shard had not settled by then: the
// outcomes that clients received may be wrong.
//
// In half of the runs some replicas of the shard keep their memory. Then the shard goes on with all
// that the best of them held. What follows is strictly serializable in all shards, and no money
// appears or vanishes.
type loss struct {
	*simulation
	shard  wire.ShardID
	lossAt wire.Time
	// exposed are the slots whose keys may be lost. Of these, no other shard has a copy of only.
	exposed, only slots.Set
	// unsettled has the indexes in the history of commits whose keys were still locked at the loss.
	unsettled map[int]bool
	// survivors is the number of replicas that keep their state. The shard serves again since
	// reopenedAt.
	survivors  int
	reopenedAt wire.Time
}

// RunLoss runs one seed with the loss of a shard.
func RunLoss(seed int64) (Report, error) { return Mode{Loss: true}.Run(seed, Cut{}) }

// otherPlan is added to a seed whose plan does not fit. math/rand reduces seeds modulo 2^31-1, so a
// power of two would repeat the run of a neighbouring seed.
const otherPlan = 1_000_000_007

// newLoss draws plans until one has several shards.
func (m Mode) newLoss(seed int64) *loss {
	s := m.newSimulation(seed, Cut{})
	for next := seed; s.plan().Shards < 2; {
		next += otherPlan
		s = m.newSimulation(next, Cut{})
	}
	s.report.Seed = seed
	return &loss{simulation: s, shard: wire.ShardID(s.w.rand.Intn(s.plan().Shards))}
}

func (l *loss) run() (Report, error) { return l.finish(l.play()) }

// lose lets the shard lose its state, and the operator accept that.
func (l *loss) lose() error {
	if l.c.changes != nil {
		return l.loseInChange()
	}
	l.w.run(wire.Time(lossAfter), func() bool { return false })
	l.w.run(wire.Time(lossAfter+l.plan().allow(lossWithin)), func() bool { return l.c.away() == 0 && l.prepared() })
	l.nemesis.over = true
	if l.prepared() {
		l.c.situations[lostWhilePrepared]++
	}
	l.loseState()
	if !l.w.run(l.w.now.Add(l.plan().allow(acceptWithin)), l.saidLost) {
		return l.failed("the group does not say that it is lost")
	}
	if err := l.accept(); err != nil {
		return err
	}
	if !l.w.run(l.w.now.Add(l.plan().allow(acceptWithin)), l.serves) {
		return l.failed("the group does not serve again")
	}
	return nil
}

func (l *loss) play() error {
	l.startLoad()
	if err := l.lose(); err != nil {
		return err
	}
	l.reopenedAt = l.w.now
	l.w.run(l.w.now.Add(lossLasts), func() bool { return false })
	if !l.repair() {
		return l.failed("no rest: " + l.unrest())
	}
	return inOrder(l.kernelGoesOn, l.judgeProgress, l.c.contradictions, l.judge, l.judgeAfter)
}

// kernelGoesOn checks that the offloads work again, also those of the lost shard.
func (l *loss) kernelGoesOn() error {
	lost := l.c.shards[l.shard : l.shard+1]
	before := offloadWorkOf(lost)
	if err := l.goOn(); err != nil {
		return err
	}
	k, did := l.plan().Kernel, offloadWorkOf(lost)
	did.minus(before)
	if k.Words != 0 || l.c.mixedKeys() || did.entries() == 0 {
		return nil
	}
	l.c.situations[kernelAfterLoss] += int(did.stored)
	if err := did.resumed(l.plan().steadyOffloads(), l.plan().AwaitSync); err != nil {
		return fmt.Errorf("shard %d, after the accepted loss: %w", l.shard, err)
	}
	return nil
}

// prepared reports whether the shard and another one have the same transaction prepared.
func (l *loss) prepared() bool {
	var here, elsewhere []txn.ID
	for _, s := range running(l.c.shards...) {
		if s.shard == l.shard {
			here = append(here, s.engine.Participant().Prepared()...)
		} else {
			elsewhere = append(elsewhere, s.engine.Participant().Prepared()...)
		}
	}
	return slices.ContainsFunc(here, func(id txn.ID) bool { return slices.Contains(elsewhere, id) })
}

// loseState removes the state of more than half of the shard's replicas, in most runs of all. From
// then on the clients do not check snapshot reads, because acknowledged writes may be lost.
func (l *loss) loseState() {
	l.noteLoss()
	if l.w.chance(0.5) {
		l.survivors = 1 + l.w.rand.Intn(wire.MaxFailures(l.plan().Replicas))
		l.torn = true
	}
	shard := l.c.shards[l.shard]
	order := l.w.rand.Perm(len(shard))
	// A bootstrap member that has not joined yet has nothing to lose. It is among the survivors.
	slices.SortStableFunc(order, func(a, b int) int { return joined(shard[a]) - joined(shard[b]) })
	for _, index := range order[l.survivors:] {
		s := shard[index]
		s.journal.lose()
		s.forget()
		if s.host.down {
			continue
		}
		s.kill()
		l.w.after(l.w.between(0, 200*wire.Millisecond), func() {
			if s.replica == nil && !s.host.down {
				s.boot()
			}
		})
	}
}

// noteLoss records what is at stake when the shard loses its state now.
func (l *loss) noteLoss() {
	l.lossAt, l.unsettled, l.memory.void = l.w.now, l.findUnsettled(), true
	l.exposed, l.only = l.c.moves.atStake(l.shard)
	// The others give up what is unsettled. The lost shard's part of it may have moved away before.
	for i := range l.unsettled {
		for _, op := range onlyWrites(l.history[i]).Ops {
			if slices.Contains(l.shardsIn(i, op.Key), l.shard) {
				l.exposed = l.exposed.Union(slots.OfKey([]byte(op.Key)))
			}
		}
	}
}

// joined returns 0 for a replica whose disk has never served, and 1 for the others.
func joined(s *hosted) int {
	if p, _, _ := s.disk.Load(); p.Formation.Stage != paxos.Served {
		return 0
	}
	return 1
}

// findUnsettled returns the transactions that hold the lock of a key in another shard. A shard
// without a leader can keep a transaction prepared for seconds after its client has the outcome.
//
// One whose outcome is unknown may have all votes, too. Then the lost shard may have applied its
// part, and an accepted loss splits it just like a commit that its client has heard of. For these,
// only the keys that they wrote in the lost shard leave the checks, as they would if they had not
// moved away.
func (l *loss) findUnsettled() map[int]bool {
	unsettled := map[int]bool{}
	for i, a := range l.attempts {
		for _, key := range a.written {
			g := l.c.shardOf([]byte(key))
			if a.txn.Outcome == check.Aborted || g == l.shard {
				continue
			}
			for _, e := range newestEngines(l.c.shards[g]) {
				holder, locked := e.Participant().Writer([]byte(key))
				if locked && (slices.Contains(a.ids, holder) || slices.Contains(a.ids, txn.ID{Client: holder.Client})) {
					unsettled[i] = true
				}
			}
		}
	}
	return unsettled
}

// newestEngines returns the running engines of a shard, and those that had applied more when they
// were killed. Followers do not apply the last entries of a leader until they have a new one.
func newestEngines(shard []*hosted) (engines []*engine.Engine) {
	var applied wire.Op
	for _, s := range running(shard) {
		engines, applied = append(engines, s.engine), max(applied, s.engine.State().Applied)
	}
	for _, s := range shard {
		if s.killed != nil && s.killed.State().Applied > applied {
			engines = append(engines, s.killed)
		}
	}
	return engines
}

func (l *loss) saidLost() bool { return slices.ContainsFunc(l.c.shards[l.shard], (*hosted).saysLost) }

func (s *hosted) saysLost() bool { return s.engine != nil && s.engine.State().Lost }

// accept accepts the loss at a replica that reports it. The replica refuses until all others have
// confirmed that they have no state.
func (l *loss) accept() (err error) {
	for end := l.w.now.Add(l.plan().allow(acceptWithin)); l.w.now < end && l.w.failed == nil; {
		shard := l.c.shards[l.shard]
		if i := slices.IndexFunc(shard, (*hosted).saysLost); i >= 0 {
			s := shard[i]
			held := l.c.bestCopy(l.shard)
			next, _ := s.engine.State().Epoch.Next()
			if err = s.engine.AcceptLoss(s.host.clock.read(l.w.now)); err == nil {
				l.c.copies[l.shard] = held
				l.c.decided[l.shard] = next
				return nil
			}
		}
		l.w.run(l.w.now.Add(lossRetry), func() bool { return false })
	}
	return l.failed(fmt.Sprint("the loss is not accepted: ", err))
}

// judge checks the history of the other shards.
func (l *loss) judge() error {
	var kept check.History
	committed := 0
	for i, t := range l.history {
		t.Ops = slices.DeleteFunc(slices.Clone(t.Ops), func(op check.Op) bool { return l.exposed.HasKey([]byte(op.Key)) })
		touched := l.attempts[i] != nil && slices.Contains(l.attempts[i].shards(), l.shard)
		recent := t.Start <= int64(l.lossAt) && t.End > int64(l.lossAt)-int64(lossAfter)
		if touched && t.Outcome == check.Committed && (recent || l.unsettled[i]) {
			t.Outcome = check.Unknown // may have been given up
			t = onlyWrites(t)
		}
		if t.Outcome == check.Committed && t.Start > int64(l.lossAt) {
			committed++
		}
		if len(t.Ops) > 0 {
			kept = append(kept, t)
		}
	}
	if committed < 20 {
		return fmt.Errorf("only %d transactions have committed since the loss", committed)
	}
	for name, v := range map[string]check.Verdict{"registers": check.Registers(kept), "transactions": check.Transactions(kept)} {
		// After moves, the lost shard may have had all keys of a kind.
		if none := l.plan().Moves && v.Checked == 0 && len(v.Anomalies) == 0; !v.OK && !none {
			return fmt.Errorf("the history of the other groups is wrong: %s: %s", name, v)
		}
	}
	return nil
}

// onlyWrites returns a transaction without its reads.
func onlyWrites(t check.Txn) check.Txn {
	t.Ops = slices.DeleteFunc(slices.Clone(t.Ops), func(op check.Op) bool { return op.Kind == check.KindRead })
	return t
}
