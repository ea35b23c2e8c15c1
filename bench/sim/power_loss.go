package sim

import (
	"fmt"
	"math/rand"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// Situations of runs in which hosts lose power.
const (
	coldStart       = "group that started cold"
	coldWithout     = "cold start without one of the hosts"
	coldMerged      = "recorded proposals merged in a cold start"
	powerPartial    = "group that started cold while another kept running"
	powerApart      = "power cuts more than a second apart"
	powerSync       = "power cut with synced journals"
	powerRecovering = "power cut of a replica that recovers"
	powerForming    = "power cut of a replica that starts cold"
	powerElecting   = "power cut during a view change"
	powerHung       = "power cut of a replica whose disk lags"
	outageSeconds   = "group without power for more than 5 s"
	outageMinutes   = "group without power for more than two minutes"
)

const (
	// coldStartAfter is for how long shards wait for missing hosts.
	coldStartAfter = wire.Second
	// busyFor is for how long clients work at full speed before a power loss. At other times they
	// pause for up to a lull, which keeps a run cheap.
	busyFor = 130 * wire.Millisecond
	lull    = 350 * wire.Millisecond
	// lookEvery is the time between two looks at the whole cluster.
	lookEvery = 5 * wire.Millisecond
)

// powerLoss is a run in which hosts lose power, and their replicas what was not on disk. It has up
// to three outages. In each, any of the hosts fail, at once or one after another. Afterwards all
// shards must serve again without an operator. The [ledger] checks what they have lost.
type powerLoss struct {
	*simulation
	// first has the epochs in which the shards began to serve.
	first []wire.Epoch
}

// RunPowerLoss runs one seed in which hosts lose power.
func RunPowerLoss(seed int64) (Report, error) { return Mode{Power: true}.Run(seed, Cut{}) }

// runPowerLoss runs a script between the start of a cluster and its checks.
func runPowerLoss(seed int64, change func(*Plan), script func(*powerLoss)) (Report, error) {
	return guarded(seed, func() (Report, error) {
		p := &powerLoss{simulation: newPlanned(seed, false, Cut{}, func(plan *Plan) {
			plan.drawPower(seed)
			change(plan)
		})}
		if err := p.begin(); err != nil {
			return p.finish(err)
		}
		script(p)
		return p.finish(p.end())
	})
}

// drawPower gives a plan journals, and usually five hosts with five shards of three replicas.
func (p *Plan) drawPower(seed int64) {
	r := rand.New(rand.NewSource(seed ^ 0x706f776572))
	p.Hosts, p.Shards, p.Replicas = 5, 5, 3
	switch r.Intn(8) {
	case 0:
		p.Shards, p.Replicas = 2+r.Intn(2), 5
	case 1:
		p.Hosts, p.Shards = 3, 2+r.Intn(3)
	}
	p.Journal, p.AwaitSync = true, r.Intn(4) == 0
	p.Early = p.Early || p.AwaitSync && r.Intn(4) > 0
	p.Accounts = []int{6, 20}[r.Intn(2)]
	p.AwaitSync = p.AwaitSync || r.Intn(5) < 2 // together more than half of the seeds
	p.Kernel = KernelPlan{}
	p.drawKernel(seed)
	p.Faults = 3600 * wire.Second // clients do not slow down by themselves
}

// begin starts the clients, and waits until all shards serve and have something on disk.
func (p *powerLoss) begin() error {
	p.ledger, p.lull = newLedger(p.simulation), lull
	p.startAccess()
	if p.w.chance(0.2) {
		p.startWatcher()
	}
	writer := p.newProgram(p.plan().Clients + ledgerHost)
	p.startCallers(100 * wire.Millisecond)
	p.startHistorian()
	if p.c.changes != nil {
		p.startOldClient()
	}
	p.startCrowd()
	p.startReaders()
	if p.plan().Changes {
		p.nemesis.joinSpares()
	}
	for g := range p.c.shards {
		p.ledger.put(writer.newCaller(firstOfSteady+g), wire.ShardID(g))
	}
	if !p.await(p.healing(), p.bootstrapped) {
		return p.failed("the groups do not begin to serve: " + p.unrest())
	}
	p.first = slices.Clone(p.c.epochs)
	p.nemesis.startShortages()
	return nil
}

// bootstrapped reports whether all replicas have their state, and their first feature level on
// disk.
func (p *powerLoss) bootstrapped() bool {
	return !slices.ContainsFunc(slices.Concat(p.c.shards...), func(s *hosted) bool {
		log := &s.journal.disk
		return s.engine == nil || s.lost || s.engine.Participant().Level() < p.plan().allowed(p.plan().firstLevel()) ||
			!log.begun || log.replaced || log.chosen <= log.view.Epoch().Base()
	})
}

// await lets time pass until a condition holds, and reports whether it does.
func (p *powerLoss) await(most wire.Duration, holds func() bool) bool {
	for end := p.w.now.Add(most); p.w.failed == nil; p.wait(lookEvery) {
		if holds() {
			return true
		}
		if p.w.now >= end {
			break
		}
	}
	return false
}

// work lets time pass, at the end of which the clients work at full speed.
func (p *powerLoss) work(d wire.Duration) {
	p.wait(max(0, d-busyFor))
	p.hurry()
	p.rushes.begin()
	if p.plan().Crowd > 0 {
		p.w.after(max(0, min(d, busyFor)-p.w.between(0, 15*wire.Millisecond)), p.burst)
	}
	p.wait(min(d, busyFor))
	p.relax()
}

// hurry lets the clients work at full speed.
func (p *powerLoss) hurry() {
	p.lull = 0
	for _, c := range p.workers {
		c.next()
	}
}

// relax is the inverse of hurry.
func (p *powerLoss) relax() { p.lull = lull }

// some reports whether a replica has a status.
func (p *powerLoss) some(status paxos.Status) bool {
	return slices.ContainsFunc(running(p.c.shards...), func(s *hosted) bool { return s.seen.Status == status })
}

// serves reports whether each shard has a leader that serves, and a majority with its state.
func (p *powerLoss) serves() bool {
	for g := range p.c.shards {
		if p.c.removed(wire.ShardID(g)) {
			continue
		}
		if p.majority(wire.ShardID(g), func(s *hosted) bool { return s.lost || s.engine == nil }) || !p.shardServes(wire.ShardID(g)) {
			return false
		}
	}
	return true
}

// end repairs everything, waits until the cluster is at rest, and checks it.
func (p *powerLoss) end() error {
	p.nemesis.heal()
	p.c.calmKernels()
	if !p.await(p.healing(), p.serves) {
		return p.failed("the groups do not serve again: " + p.unrest())
	}
	p.work(busyFor / 2)
	p.healed, p.stopping = true, true
	p.endShortage()
	p.c.expectNonePrepared()
	if !p.await(p.healing(), p.quiet) {
		return p.failed("no rest: " + p.unrest())
	}
	return inOrder(p.judgeProgress, p.ledger.settle, p.c.contradictions, p.judge, p.judgeShards)
}

// judgeShards checks that no shard has had to repair a transaction, and counts the cold starts.
func (p *powerLoss) judgeShards() error {
	cold := 0
	for g, shard := range p.c.shards {
		if len(shard) == 0 {
			continue
		}
		if st := shard[0].engine.Participant().Stats(); st.RolledBack+st.Split > 0 {
			return fmt.Errorf("group %d has rolled back %d writes, and counts %d split transactions", g, st.RolledBack, st.Split)
		}
		if g < len(p.first) && p.c.epochs[g] > p.first[g] {
			cold++
			for _, s := range shard {
				p.c.situations[coldMerged] += int(s.engine.State().Merged)
			}
		}
	}
	if p.c.situations[coldStart] += cold; cold < len(p.c.shards) {
		p.c.situations[powerPartial] += cold
	}
	return nil
}
