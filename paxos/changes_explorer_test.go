package paxos

import (
	"cmp"
	"fmt"
	"math/rand"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
)

// changer is an explorer whose group changes its members among the faults. Then it repairs
// everything. The group must get the members of the last plan and go on, and all other hosts must
// delete their replicas. Only in a run with any faults may that take an operator.
type changer struct {
	*explorer
	faultsAre severity
	gossip    int // two hosts exchange their metadata once in this many quanta on average
	fickle    int // the plan changes once in this many quanta on average
	plans     int
	healed    bool
	// damaged has the hosts that have lost their state, until the group has made up for that.
	damaged []*host
}

// severity tells which faults a run has beside those of the network and of processes.
type severity int

const (
	minorityFails severity = iota // at most f members at a time lose their state or their disk
	powerFails                    // any hosts lose power, and no disk is lost
	anythingFails                 // both, without a bound, and an operator decides at any moment
)

const (
	changerHosts = 6
	changeTime   = 3 * wire.Second
)

func newChanger(seed int64) *changer {
	rng := rand.New(rand.NewSource(seed))
	e := &changer{explorer: newExplorerOf(changerHosts, seed, rng), faultsAre: severity(seed % 3)}
	e.nameHosts([]int{1, 3, 3, 5}[rng.Intn(4)])
	e.limits.KeepEntries = cmp.Or(e.limits.KeepEntries, 200) // short bursts that overtake each other copy slowly
	e.watch, e.early, e.calm = nil, nil, 2*e.calm
	if rng.Intn(3) == 0 {
		e.early = rand.New(rand.NewSource(seed))
	}
	if e.faultsAre == powerFails || e.durability == journalOnDisk && rng.Intn(2) == 0 {
		e.durability = journaled
	}
	for _, h := range e.hosts {
		h.offload.willing = e.willingness()
	}
	e.gossip, e.fickle = []int{2, 10, 100}[rng.Intn(3)], []int{200, 1500}[rng.Intn(2)]
	e.interrupt = e.endAfterPromise
	return e
}

func (e *changer) String() string {
	return fmt.Sprintf("%s, %s", []string{"a minority fails", "power fails", "anything fails"}[e.faultsAre],
		[]string{"memory", "async", "sync"}[e.durability])
}

func (e *changer) count(what string) { e.auditor.changes.counts[what]++ }

// run explores and returns the first violation. A panic of a core is one.
func (e *changer) run() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("at %d µs: panic: %v%s", e.micros(), p, panicPlace())
		}
	}()
	if err := e.found(); err != nil {
		return err
	}
	for end := e.now.Add(changeTime); e.now < end && e.auditor.err == nil; e.advanceNodes() {
		e.replan()
		e.mischief()
		e.coup()
		e.clients()
	}
	if e.auditor.err != nil {
		return fmt.Errorf("at %d µs: %w%s", e.micros(), e.auditor.err, e.standings())
	}
	return e.converge()
}

// found lets the group form, and write an entry to all disks. An empty log is no copy.
func (e *changer) found() error {
	e.healed = true
	defer func() { e.healed = false }()
	for e.now < Time(patienceFor) {
		e.clients()
		e.advanceNodes()
		if !slices.ContainsFunc(e.hosts, func(h *host) bool {
			return !h.entries.served || h.core != nil && (h.applied == 0 || e.durability != inMemory && h.journal.disk.last() == 0)
		}) {
			return nil
		}
	}
	return fmt.Errorf("the group does not form:%s", e.standings())
}

// up reports whether the node of a host runs, with or without a replica.
func (e *changer) up(h *host) bool { return e.downTil[h.id] <= e.now && e.paused[h.id] <= e.now }

// advanceNodes lets one quantum pass, in which nodes start replicas and exchange metadata.
func (e *changer) advanceNodes() {
	if e.rng.Intn(e.gossip) == 0 {
		x, y := e.anyHost(), e.anyHost()
		if e.up(x) && e.up(y) && !e.cuts[x.id][y.id] && !e.cuts[y.id][x.id] {
			e.inform(x, &y.entries)
			e.inform(y, &x.entries)
		}
	}
	for _, h := range e.hosts {
		if h.core == nil && e.up(h) && e.rng.Intn(10) == 0 {
			e.tend(h)
		}
	}
	e.advance()
}

func (e *changer) anyHost() *host { return e.hosts[e.rng.Intn(e.n)] }

// replan gives a node another plan. It may replace one that is under way, or cancel it.
func (e *changer) replan() {
	if e.plans > 0 && e.rng.Intn(e.fickle) != 0 {
		return
	}
	h := e.anyHost()
	e.plans++
	plan := entries{plan: e.plans, wanted: h.entries.members}
	if e.plans == 1 || e.rng.Intn(4) > 0 {
		plan.wanted = nil
		for _, id := range e.rng.Perm(e.n)[:[]int{3, 3, 5}[e.rng.Intn(3)]] {
			plan.wanted = append(plan.wanted, e.hosts[id].name())
		}
	} else if !metadata.SameMembers(h.entries.members, h.entries.wanted) {
		e.count("plans cancelled")
	}
	if e.rng.Intn(3) == 0 {
		plan.leader = plan.wanted[0]
	}
	e.say("%d gets the plan %v", h.id, plan.wanted)
	e.inform(h, &plan)
}

// changing reports whether a log ends with a change, or a configuration is not published yet.
func (e *changer) changing() bool {
	return slices.ContainsFunc(e.hosts, func(h *host) bool {
		return h.core != nil && (h.core.lead.sealed != nil && !h.core.lead.silent || h.core.conf.unsettled() && h.core.status == Normal)
	})
}

// mischief causes random faults, most of them in the few milliseconds that a change takes.
func (e *changer) mischief() {
	e.noteRepairs()
	if e.rng.Intn(e.calm) != 0 && (e.rng.Intn(25) != 0 || !e.changing()) {
		return
	}
	e.faults++
	h := e.anyHost()
	if s := e.leader(); s != nil && e.rng.Intn(3) == 0 {
		h = s
	}
	switch e.rng.Intn(20) {
	case 0, 1:
		e.end(h, killed)
	case 2, 3:
		e.end(h, powerless)
	case 4, 5:
		e.end(h, diskless)
	case 6:
		e.endMany([]ending{killed, powerless, powerless}[e.rng.Intn(3)])
	case 7:
		e.paused[h.id] = e.now.Add(Duration(e.rng.Int63n(int64(4 * e.timing.Election))))
	case 8:
		e.isolate(h.id, e.rng.Intn(3))
	case 9:
		e.cuts[h.id][e.rng.Intn(e.n)] = true
	case 10:
		e.split()
	case 11:
		h.offload.held = h.core != nil
		e.heldTil[h.id] = e.now.Add(Duration(e.rng.Int63n(int64(3 * e.timing.Election))))
	case 12, 13:
		if e.faultsAre == anythingFails {
			e.operate(h)
		}
	default:
		e.cuts = [wire.MaxReplicas][wire.MaxReplicas]bool{}
	}
}

// leader returns the replica that leads the highest view, or nil. It may not serve.
func (e *changer) leader() (best *host) {
	for _, h := range e.hosts {
		if h.core != nil && h.core.leads() && (best == nil || h.core.lastNormal > best.core.lastNormal) {
			best = h
		}
	}
	return best
}

// ending is how a host fails.
type ending int

const (
	killed ending = iota
	powerless
	diskless
)

// end lets a host fail for a while, if the run has such faults. It reports whether it did.
func (e *changer) end(h *host, how ending) bool {
	harmless := how != diskless && (how == killed || e.durability == journalOnDisk) && e.survives(h)
	if h.core == nil || how == diskless && e.faultsAre == powerFails || !harmless && !e.mayDamage(h) {
		return false
	}
	e.say("%d %s", h.id, []string{"is killed", "loses power", "loses its disk"}[how])
	switch how {
	case killed:
		e.kill(h)
	case powerless:
		e.losePower(h)
	case diskless:
		e.count("disks lost")
		e.wipe(h)
		h.entries = e.anyHost().entries // a node with a new disk asks another one
	}
	if !harmless && e.faultsAre != minorityFails {
		e.auditor.decided = ^Epoch(0) // any generation may end
	}
	e.inboxes[h.id], e.paused[h.id] = nil, 0
	e.downTil[h.id] = e.now.Add(Duration(e.rng.Int63n(int64(3 * e.timing.Election))))
	if e.faultsAre != minorityFails && e.rng.Intn(6) == 0 { // the others may go on without it
		e.downTil[h.id] = e.now.Add(Duration(e.rng.Int63n(int64(40 * e.timing.Election))))
	}
	return true
}

// endMany lets all hosts fail, or about half of them.
func (e *changer) endMany(how ending) {
	all := e.rng.Intn(2) == 0
	for _, h := range e.hosts {
		if all || e.rng.Intn(2) == 0 {
			e.end(h, how)
		}
	}
}

// endAfterPromise sometimes ends a process that has just written the promise of another epoch.
func (e *changer) endAfterPromise(h *host, was *Promise) bool {
	if e.healed || was.Formation.Epoch == h.disk.Formation.Epoch || e.rng.Intn(8) > 0 || !e.end(h, ending(e.rng.Intn(2))) {
		return false
	}
	if was.Entered != h.disk.Entered {
		e.count("ends between promise and enter record")
	}
	return true
}

// mayDamage reports whether a host may lose its state now, and notes that it does.
func (e *changer) mayDamage(h *host) bool {
	if e.faultsAre != minorityFails || slices.Contains(e.damaged, h) {
		return true
	}
	if len(e.damaged) > 0 || slices.ContainsFunc(e.hosts, func(h *host) bool { return len(h.entries.members) == 1 }) {
		return false
	}
	e.damaged = append(e.damaged, h)
	return true
}

// noteRepairs forgets the damage of hosts that take part again, or that nobody needs. A leader that
// serves in a published configuration has no change under way.
func (e *changer) noteRepairs() {
	s := e.leader()
	if len(e.damaged) == 0 || s == nil || !s.core.serving() || s.core.conf.unsettled() {
		return
	}
	e.damaged = slices.DeleteFunc(e.damaged, func(h *host) bool {
		if slices.Contains(s.core.conf.names, h.name()) {
			return h.core != nil && h.core.status == Normal && h.core.lastNormal == s.core.lastNormal && !h.core.journal.lags
		}
		return !slices.ContainsFunc(e.hosts, func(other *host) bool {
			return slices.Contains(other.entries.wanted, h.name()) || slices.Contains(other.entries.members, h.name())
		})
	})
}

// operate does at one replica what an operator does to recover a group.
func (e *changer) operate(h *host) {
	if h.core == nil || !e.up(h) {
		return
	}
	audit := &e.auditor.changes
	if h.core.PublishMembers() {
		e.say("an operator lets %d publish its members", h.id)
		e.count("members published by an operator")
		audit.forced[h.core.formation.Epoch] = true
	} else if best := e.bestState(); h.core.lost() && h.core.AcceptLoss(h.clock(e.now)) == nil {
		e.say("an operator accepts the loss at %d", h.id)
		e.count("losses accepted")
		if audit.kept = (toy{}); e.healed {
			audit.kept = best
		}
	}
	e.carryOut(h)
}

// bestState returns the latest state of the present generation that a replica has applied.
func (e *changer) bestState() (best toy) {
	a := e.auditor
	for _, h := range e.hosts {
		if h.core != nil && h.applied > max(best.applied, a.base()) && h.applied <= a.top() && h.digest == a.digests[h.applied-a.base()] {
			best = toy{applied: h.applied, digest: h.digest}
		}
	}
	return best
}

// operatorWaits is for how long an operator watches a group that does not serve.
const operatorWaits = 3 * wire.Second

// converge ends all faults, and waits until the plan is carried out and a new command is chosen.
func (e *changer) converge() error {
	e.cuts = [wire.MaxReplicas][wire.MaxReplicas]bool{}
	e.weather.loss, e.weather.duplication, e.weather.stray = 0, 0, 0
	e.healed, e.gossip = true, 2
	clear(e.paused)
	clear(e.downTil)
	for _, h := range e.hosts {
		if h.core != nil {
			e.letDrain(h)
		}
	}
	e.say("all is healed")
	last, nextView, operateAt := e.command(), View(0), e.now.Add(operatorWaits)
	for end := e.now.Add(2 * patienceFor); e.now < end; e.advanceNodes() {
		if e.auditor.err != nil {
			return fmt.Errorf("at %d µs, all healed: %w%s", e.micros(), e.auditor.err, e.standings())
		}
		h := e.serving()
		switch {
		case h == nil && e.now >= operateAt && e.faultsAre == anythingFails:
			operateAt = e.now.Add(operatorWaits)
			for _, id := range e.rng.Perm(e.n) {
				e.operate(e.hosts[id])
			}
		case h == nil || !e.planIsDone(h):
		case e.auditor.offered[last]:
			return nil
		case h.role.View >= nextView:
			if last = e.command(); e.propose(h, last) == nil {
				nextView = h.role.View + 1 // queued commands are lost with the leadership
				e.carryOut(h)
			}
		}
	}
	return fmt.Errorf("all is healed, and the group stands still with the plan %v:%s", e.newestEntries().wanted, e.standings())
}

// planIsDone reports whether the wanted members follow a leader, and no other host has a replica.
func (e *changer) planIsDone(leader *host) bool {
	f, names := e.newestEntries(), leader.core.conf.names
	if f.epoch != leader.core.formation.Epoch || metadata.Step(names, f.wanted, nil) != nil {
		return false
	}
	return !slices.ContainsFunc(e.hosts, func(h *host) bool {
		if !slices.Contains(names, h.name()) {
			return h.core != nil && !slices.Contains(f.wanted, h.name())
		}
		return h.core == nil || h.core.status != Normal || h.core.lastNormal != leader.core.lastNormal || h.applied != leader.core.log.last()
	})
}
