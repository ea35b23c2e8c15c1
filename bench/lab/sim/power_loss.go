package sim

import (
	"errors"
	"fmt"
	"math/rand"
	"slices"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/twopc/participant"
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
	// coldStartAfter is for how long groups wait for missing hosts.
	coldStartAfter = wire.Second
	// busyFor is for how long clients work at full speed before a power cut. At other times they
	// pause for up to a lull, which keeps a run cheap.
	busyFor = 130 * wire.Millisecond
	lull    = 250 * wire.Millisecond
	// lookEvery is the time between two looks at the whole cluster.
	lookEvery = 5 * wire.Millisecond
)

// powerLoss is a run in which hosts lose power, and their replicas what was not on disk. It has up
// to three outages. In each, any of the hosts fail, at once or one after another. Afterwards all
// groups must serve again without an operator. The [ledger] checks what they have lost.
type powerLoss struct {
	*simulation
	// all has the clients and the writer of the ledger.
	all []*client
	// first has the epochs in which the groups began to serve.
	first []wire.Epoch
}

// RunPowerLoss runs one seed in which hosts lose power.
func RunPowerLoss(seed int64) (Report, error) {
	return runPowerLoss(seed, func(*Plan) {}, (*powerLoss).outages)
}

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

// drawPower gives a plan journals, and usually five hosts with five groups of three replicas.
func (p *Plan) drawPower(seed int64) {
	r := rand.New(rand.NewSource(seed ^ 0x706f776572))
	p.Hosts, p.Groups, p.Replicas = 5, 5, 3
	switch r.Intn(8) {
	case 0:
		p.Groups, p.Replicas = 2+r.Intn(2), 5
	case 1:
		p.Hosts, p.Groups = 3, 2+r.Intn(3)
	}
	p.Journal, p.AwaitSync, p.OlderLevel = true, r.Intn(10) == 0, false
	p.Kernel = KernelPlan{}
	if p.drawKernel(seed); p.AwaitSync {
		p.Kernel.Offloads &^= replica.OffloadAck
	}
	p.Accounts = []int{6, 20}[r.Intn(2)]
	p.Faults = 3600 * wire.Second // clients do not slow down by themselves
}

// begin starts the clients, and waits until all groups serve and have something on disk.
func (p *powerLoss) begin() error {
	p.ledger, p.lull = newLedger(p.simulation), lull
	if p.w.chance(0.2) {
		p.startWatcher()
	}
	writer := newClient(p.simulation, p.plan().Clients+2)
	p.all = append(slices.Clone(p.clients), writer)
	p.tickEvery(10 * wire.Millisecond)
	for _, c := range p.clients {
		p.w.after(p.w.between(0, 100*wire.Millisecond), c.next)
	}
	for g := range p.c.groups {
		p.ledger.put(writer, wire.GroupID(g))
	}
	if !p.await(healing, p.founded) {
		return p.failed("the groups do not begin to serve: " + p.unrest())
	}
	p.first = slices.Clone(p.c.epochs)
	return nil
}

// founded reports whether all replicas have their state, and the newest feature level on disk.
func (p *powerLoss) founded() bool {
	return !slices.ContainsFunc(slices.Concat(p.c.groups...), func(s *hosted) bool {
		log := &s.journal.disk
		return s.engine == nil || s.lost || s.engine.Participant().Level() < participant.NewestLevel ||
			!log.begun || log.replaced || log.chosen <= log.view.Epoch().Base()
	})
}

func (p *powerLoss) tickEvery(d wire.Duration) {
	for _, c := range p.all {
		c.tickEvery = d
	}
}

// wait lets time pass.
func (p *powerLoss) wait(d wire.Duration) {
	over := false
	p.w.after(d, func() { over = true })
	p.w.run(p.w.now.Add(d), func() bool { return over })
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
	p.lull = 0
	p.tickEvery(2 * wire.Millisecond)
	for _, c := range p.clients {
		if !c.busy {
			c.rests++
			c.next()
		}
	}
	p.wait(min(d, busyFor))
	p.lull = lull
	p.tickEvery(10 * wire.Millisecond)
}

// outages is the script of [RunPowerLoss].
func (p *powerLoss) outages() {
	p.work(busyFor)
	p.await(healing, p.ledger.hasCommit)
	p.outage()
	for range []int{0, 0, 1, 1, 1, 2}[p.w.rand.Intn(6)] {
		switch p.w.rand.Intn(4) {
		case 0:
			p.await(2*wire.Second, func() bool { return p.some(paxos.Forming) })
			p.wait(p.w.between(0, 10*wire.Millisecond))
		case 1:
			p.work(p.w.between(0, wire.Second))
		default:
			p.await(3*wire.Second, p.serves)
			p.work(p.w.between(0, 2*busyFor))
		}
		p.outage()
	}
}

// outage cuts the power of some hosts. It returns when all but one of them at most run again.
func (p *powerLoss) outage() {
	var victims []*host
	all := p.w.chance(0.15)
	for _, i := range p.w.rand.Perm(len(p.c.hosts)) {
		if all || len(victims) == 0 || p.w.chance(0.5) {
			victims = append(victims, p.c.hosts[i])
		}
	}
	repair := p.disturb()
	// Time passes between two of the cuts, or between all.
	apart := []wire.Duration{0, 0, 0, 5 * wire.Millisecond, 40 * wire.Millisecond, 200 * wire.Millisecond}[p.w.rand.Intn(6)]
	gapAt, returns := -1, p.w.chance(0.3)
	if p.w.chance(0.15) {
		gapAt = 1 + p.w.rand.Intn(len(victims))
	}
	if len(victims) == len(p.c.hosts) && apart == 0 && gapAt < 0 {
		p.c.situations[powerAll]++
	}
	for i, h := range victims {
		if i == gapAt {
			gap := p.w.between(300*wire.Millisecond, 3*wire.Second)
			p.c.situations[powerApart] += int(min(1, gap/wire.Second))
			p.work(gap)
		} else if i > 0 && apart > 0 {
			p.work(p.w.between(0, apart))
		}
		if p.cutPower(h); returns && apart > 0 {
			p.w.after(p.w.between(0, 2*apart), func() { p.c.start(h) })
		}
	}
	repair()
	p.stayDown()
	p.restore(victims)
}

// disturb sometimes begins another fault shortly before an outage. The result repairs it.
func (p *powerLoss) disturb() (repair func()) {
	n := p.nemesis
	all := []fault{
		{"disks hang", (*nemesis).hangDisks}, {"mute", (*nemesis).mute}, {"loss burst", (*nemesis).lossBurst}, {"pause", (*nemesis).pause},
		{"isolate", func(n *nemesis) func() { return n.partition(true, true) }}, {"separate", (*nemesis).separate},
	}
	if p.w.chance(0.5) {
		return func() {}
	}
	f := all[max(0, p.w.rand.Intn(len(all)+1)-1)]
	if repair = f.inject(n); repair == nil {
		return func() {}
	}
	n.count[f.name]++
	p.work(p.w.between(0, 4*lossWindow))
	return repair
}

// separate cuts all hosts off from each other, but not from the clients. At first leaders still
// reply early, and only the records of followers have these transactions.
func (n *nemesis) separate() func() {
	for h := range n.c.hosts {
		n.c.net.isolate(map[int]bool{h: true}, len(n.c.hosts), false, true)
	}
	return n.c.net.heal
}

// cutPower kills a host. What was not on disk is gone, except for a part of a write in progress.
func (p *powerLoss) cutPower(h *host) {
	if h.down {
		return
	}
	p.nemesis.count["power cut"]++
	for _, s := range h.hosted {
		p.countCut(s)
	}
	if p.plan().AwaitSync {
		p.c.situations[powerSync]++
		p.c.kill(h) // costs as much
		return
	}
	for _, s := range h.hosted {
		p.ledger.noteCut(s)
		if j := &s.journal; !j.hangs && p.w.chance(0.1) {
			j.write(p.w.rand.Intn(len(j.waiting) + 1))
		}
		s.journal.waiting, s.journal.size, s.lost = nil, 0, true
	}
	p.c.kill(h)
	for _, s := range h.hosted {
		if g := s.group; p.majority(g, func(s *hosted) bool { return s.lost }) {
			p.c.decided[g], _ = max(p.c.decided[g], p.c.epochs[g]).Next()
			p.memory.void = true
		}
	}
}

func (p *powerLoss) majority(g wire.GroupID, is func(*hosted) bool) bool {
	n := 0
	for _, s := range p.c.groups[g] {
		if is(s) {
			n++
		}
	}
	return n > wire.MaxFailures(p.plan().Replicas)
}

// countCut counts the situation in which a replica loses power.
func (p *powerLoss) countCut(s *hosted) {
	switch s.engine.State().Status {
	case paxos.Recovering:
		p.c.situations[powerRecovering]++
	case paxos.Forming:
		p.c.situations[powerForming]++
	case paxos.Changing:
		p.c.situations[powerElecting]++
	case paxos.Normal:
		if s.journal.lags && s.journal.hangs {
			p.c.situations[powerHung]++
		}
	}
}

// stayDown sometimes leaves the power off for longer than the other groups remember a commit, and
// rarely for longer than they wait for anything.
func (p *powerLoss) stayDown() {
	down := false
	for g := range p.c.groups {
		down = down || p.majority(wire.GroupID(g), func(s *hosted) bool { return s.host.down })
	}
	switch share := p.w.rand.Float64(); {
	case !down:
	case share < 0.006:
		p.c.situations[outageMinutes]++
		p.idle(p.w.between(125*wire.Second, 150*wire.Second))
	case share < 0.08:
		p.c.situations[outageSeconds]++
		p.idle(p.w.between(5500*wire.Millisecond, 7*wire.Second))
	}
}

// idle lets a long time pass with little load. In the end the groups that run get enough work to
// forget what is old.
func (p *powerLoss) idle(d wire.Duration) {
	p.wait(wire.Second)
	p.lull = 8 * lull
	p.tickEvery(50 * wire.Millisecond)
	p.wait(d - wire.Second)
	p.work(busyFor)
}

// restore starts the hosts. Sometimes the last one comes when groups have gone on without it, and
// rarely some come minutes after the others.
func (p *powerLoss) restore(hosts []*host) {
	early := len(hosts)
	switch share := p.w.rand.Float64(); {
	case share < 0.003:
		early = p.w.rand.Intn(early)
	case share < 0.15:
		early--
	}
	for _, h := range hosts[:early] {
		p.w.after(p.w.between(0, 100*wire.Millisecond), func() { p.c.start(h) })
	}
	p.wait(100 * wire.Millisecond)
	if early == len(hosts) {
		return
	}
	before := slices.Clone(p.c.epochs)
	if early < len(hosts)-1 {
		p.c.situations[outageMinutes]++
		p.idle(p.w.between(125*wire.Second, 150*wire.Second))
	}
	p.await(2*coldStartAfter+wire.Second, p.serves)
	for _, h := range hosts[early:] {
		if h.down && slices.ContainsFunc(h.hosted, func(s *hosted) bool { return p.c.epochs[s.group] > before[s.group] }) {
			p.c.situations[coldWithout]++
		}
		p.c.start(h)
	}
}

// some reports whether a replica has a status.
func (p *powerLoss) some(status paxos.Status) bool {
	return slices.ContainsFunc(slices.Concat(p.c.groups...), func(s *hosted) bool { return s.engine != nil && s.seen.Status == status })
}

// serves reports whether each group has a leader that serves, and a majority with its state.
func (p *powerLoss) serves() bool {
	for g, group := range p.c.groups {
		if p.majority(wire.GroupID(g), func(s *hosted) bool { return s.lost || s.engine == nil }) || !slices.ContainsFunc(group, func(s *hosted) bool {
			return s.engine != nil && s.seen.Role.Serving && !s.engine.Participant().RollbackDue()
		}) {
			return false
		}
	}
	return true
}

// end repairs everything, waits until the cluster is at rest, and checks it.
func (p *powerLoss) end() error {
	p.nemesis.heal()
	p.c.calmKernels()
	if !p.await(healing, p.serves) {
		return p.failed("the groups do not serve again: " + p.unrest())
	}
	p.work(busyFor / 2)
	p.healed, p.stopping = true, true
	p.c.expectNonePrepared()
	if !p.await(healing, p.quiet) {
		return p.failed("no rest: " + p.unrest())
	}
	if err := p.ledger.settle(); err != nil {
		return err
	}
	if what := p.c.contradictions(); what != "" {
		return errors.New(what)
	}
	if err := p.judge(); err != nil {
		return err
	}
	return p.judgeGroups()
}

// judgeGroups checks that no group has had to repair a transaction, and counts the cold starts.
func (p *powerLoss) judgeGroups() error {
	cold := 0
	for g, group := range p.c.groups {
		if st := group[0].engine.Participant().Stats(); st.RolledBack+st.Split > 0 {
			return fmt.Errorf("group %d has rolled back %d writes, and counts %d split transactions", g, st.RolledBack, st.Split)
		}
		if p.c.epochs[g] > p.first[g] {
			cold++
			for _, s := range group {
				p.c.situations[coldMerged] += int(s.engine.State().Merged)
			}
		}
	}
	if p.c.situations[coldStart] += cold; cold < len(p.c.groups) {
		p.c.situations[powerPartial] += cold
	}
	return nil
}

func (p *powerLoss) failed(what string) error {
	if p.w.failed != nil {
		return p.w.failed
	}
	return errors.New(what)
}
