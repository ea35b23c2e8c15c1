package sim

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
)

// Situations of runs in which all hosts lose power.
const (
	coldStart       = "group that started cold"
	coldWithout     = "cold start without one of the hosts"
	coldWaited      = "cold start that waited for a missing host"
	coldMerged      = "recorded proposals merged in a cold start"
	rolledBack      = "group that rolled back"
	rolledBackTwice = "rollback that split another transaction"
)

const (
	// powerLossAfter is how long the cluster runs before the power fails.
	powerLossAfter = wire.Second
	// powerLossBound is the greatest age of an acknowledged write that the power cut may take. The
	// simulated disks need 27 ms.
	powerLossBound = 200 * wire.Millisecond
	// coldStartAfter is for how long groups wait for missing hosts.
	coldStartAfter = wire.Second
)

// powerLoss is a run in which all hosts lose power at the same time, and their replicas what was
// not on disk. Each shard loses another part of its last moment. Sometimes the hosts were cut off
// from each other for a while before. Soon afterwards the power fails again. All shards must serve
// again without an operator, sometimes without one of the hosts. Only whole transactions may be
// lost, and none that was acknowledged long before one of the power cuts.
type powerLoss struct {
	*simulation
	cuts []wire.Time
	// before has the epochs of the groups at the last power cut.
	before []wire.Epoch
	// missing is the host that starts last, or nil.
	missing *host
}

// RunPowerLoss runs one seed in which all hosts lose power.
func RunPowerLoss(seed int64) (Report, error) {
	return guarded(seed, func() (Report, error) {
		p := newPowerLoss(seed)
		return p.finish(p.play())
	})
}

// newPowerLoss draws plans until one has several groups whose journals lag behind.
func newPowerLoss(seed int64) *powerLoss {
	s := newSimulation(seed)
	for next := seed; s.plan().Groups < 2 || !s.plan().Journal || s.plan().AwaitSync; {
		next += otherPlan
		s = newSimulation(next)
	}
	s.report.Seed = seed
	return &powerLoss{simulation: s}
}

func (p *powerLoss) play() error {
	p.startWatcher()
	for _, c := range p.clients {
		p.w.after(p.w.between(0, 20*wire.Millisecond), c.next)
	}
	p.w.run(wire.Time(powerLossAfter+p.w.between(0, wire.Second)), func() bool { return false })
	var late *host
	if p.plan().Early && p.w.chance(0.7) {
		late = p.separate()
	}
	p.cutPower(late)
	if p.w.chance(0.7) {
		if !p.w.run(p.w.now.Add(healing), p.serves) {
			return p.failed("the groups do not serve again")
		}
		p.countMerged()
	}
	p.w.run(p.w.now.Add(p.w.between(0, wire.Second)), func() bool { return false })
	p.cutPower(nil)
	if err := p.serveAgain(); err != nil {
		return err
	}
	p.w.run(p.w.now.Add(wire.Second), func() bool { return false })
	p.nemesis.heal()
	p.healed, p.stopping = true, true
	p.c.expectNonePrepared()
	if !p.w.run(p.w.now.Add(healing), p.quiet) {
		return p.failed("no rest: " + p.unrest())
	}
	if what := p.c.contradictions(); what != "" {
		return fmt.Errorf("%s", what)
	}
	p.countRollbacks()
	p.forgive()
	return p.judge()
}

// serveAgain waits until the groups serve after the second power cut, and starts the missing host.
// A group needs this host if the power failed while the group was beginning again with it.
func (p *powerLoss) serveAgain() error {
	serve := p.w.run(p.w.now.Add(healing), p.serves)
	switch {
	case p.missing != nil && serve:
		p.c.situations[coldWithout]++
	case p.missing != nil && p.forming():
		p.c.situations[coldWaited]++
	case !serve:
		return p.failed("the groups do not serve after the second power cut")
	}
	if p.missing != nil {
		p.c.start(p.missing)
		if !p.w.run(p.w.now.Add(healing), p.serves) {
			return p.failed("the groups do not serve with all hosts")
		}
	}
	return nil
}

// forming reports whether a group waits to begin again as it was decided before.
func (p *powerLoss) forming() bool {
	for _, group := range p.c.groups {
		for _, s := range group {
			if s.engine != nil && s.engine.State().Status == paxos.Forming {
				return true
			}
		}
	}
	return false
}

func (p *powerLoss) failed(what string) error {
	if p.w.failed != nil {
		return p.w.failed
	}
	return fmt.Errorf("%s", what)
}

// separate cuts all hosts off from each other, but not from the clients, for longer than a power
// cut may take back. At first leaders still reply early, and only records have these transactions.
// It returns the host of a leader.
func (p *powerLoss) separate() *host {
	leader := p.c.groups[0][int(p.c.views[0])%p.plan().Replicas].host
	for h := range p.c.hosts {
		p.c.net.isolate(map[int]bool{h: true}, len(p.c.hosts), false, true)
	}
	p.w.run(p.w.now.Add(powerLossBound+p.w.between(0, wire.Second)), func() bool { return false })
	return leader
}

// cutPower kills all hosts. What was not on disk is gone. If late is not nil, this host starts
// last.
func (p *powerLoss) cutPower(late *host) {
	p.c.net.heal()
	p.cuts, p.memory.void = append(p.cuts, p.w.now), true
	p.before = slices.Clone(p.c.epochs)
	for g := range p.c.groups {
		p.c.decided[g], _ = max(p.c.decided[g], p.c.epochs[g]).Next()
	}
	p.missing = late
	if late == nil && p.w.chance(0.4) {
		p.missing = p.c.hosts[p.w.rand.Intn(len(p.c.hosts))]
	}
	for _, h := range p.c.hosts {
		for _, s := range h.hosted {
			s.journal.waiting, s.journal.size, s.lost = nil, 0, true
		}
		if !h.down {
			p.c.kill(h)
		}
		if h != p.missing {
			p.w.after(p.w.between(0, 200*wire.Millisecond), func() { p.c.start(h) })
		}
	}
}

// serves reports whether each group has a leader in a new generation that has rolled back.
func (p *powerLoss) serves() bool {
	for g, group := range p.c.groups {
		serving := false
		for _, s := range group {
			if s.engine != nil {
				now := s.engine.State()
				serving = serving || now.Role.Serving && now.Epoch > p.before[g] &&
					!s.engine.Participant().RollbackDue()
			}
		}
		if !serving {
			return false
		}
	}
	return true
}

// countMerged counts what the groups have merged since they began again.
func (p *powerLoss) countMerged() {
	for _, group := range p.c.groups {
		for _, s := range group {
			if s.engine != nil {
				p.c.situations[coldMerged] += int(s.engine.State().Merged)
			}
		}
	}
}

func (p *powerLoss) countRollbacks() {
	for _, group := range p.c.groups {
		state := group[0].engine.Participant()
		p.c.situations[coldStart]++
		if state.Stats().RolledBack > 0 {
			p.c.situations[rolledBack]++
		}
		if state.Ending() != nil && len(state.Ending().Cuts) > 3 {
			p.c.situations[rolledBackTwice]++
		}
	}
}

// forgive makes the outcomes unknown that were reported shortly before the power cut. What such a
// transaction has read may be lost, too. So may the reason for which it was aborted, and a group
// may still have the transaction and commit it.
func (p *powerLoss) forgive() {
	for i := range p.simulation.history {
		t := &p.simulation.history[i]
		for _, at := range p.cuts {
			if t.Start < int64(at) && t.End > int64(at.Add(-powerLossBound)) {
				t.Outcome = check.Unknown
				*t = onlyWrites(*t)
			}
		}
	}
}
