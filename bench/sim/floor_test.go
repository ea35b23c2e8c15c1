package sim

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// coldWaited is a situation of a blackout.
const coldWaited = "cold start that waited for a missing host"

const (
	// blackoutAfter is how long the cluster runs before the power fails.
	blackoutAfter = wire.Second
	// blackoutBound is the greatest age of an acknowledged write that the power loss may take. The
	// simulated disks need 27 ms.
	blackoutBound = 200 * wire.Millisecond
)

// blackout is a run in which all hosts lose power at the same time, and their replicas what was
// not on disk. Each shard loses another part of its last moment. Sometimes the hosts were cut off
// from each other for a while before. Soon afterwards the power fails again. All shards must serve
// again without an operator, sometimes without one of the hosts. Only whole transactions may be
// lost, and none that was acknowledged long before one of the power losses.
type blackout struct {
	*simulation
	cuts []wire.Time
	// before has the epochs of the shards at the last power loss.
	before []wire.Epoch
	// missing is the host that starts last, or nil.
	missing *host
}

// All hosts lose power while their logs are below the floor, and come back with this version. The
// shards raise their levels and serve, also without one of the hosts, and also if the power fails
// again in the middle of that.
func TestSlowAStartBelowTheFloor(t *testing.T) {
	without := 0
	for seed := int64(1); seed <= blackoutSeeds; seed++ {
		report, err := runBlackout(seed)
		if err != nil {
			t.Error(err)
		}
		without += report.Situations[coldWithout]
	}
	if without == 0 {
		t.Errorf("never met: %s", coldWithout)
	}
}

// blackoutSeeds is enough for each level below the floor.
const blackoutSeeds = int64(feature.Oldest - 1)

func runBlackout(seed int64) (Report, error) {
	return guarded(seed, func() (Report, error) {
		p := &blackout{simulation: newPlanned(seed, false, Cut{}, func(p *Plan) {
			p.Shards, p.Journal, p.AwaitSync = min(max(p.Shards, 2), 3), true, false
			p.storedLevel = feature.First + wire.Level(seed%blackoutSeeds)
		})}
		return p.finish(p.play())
	})
}

func (p *blackout) play() error {
	p.startWatcher()
	p.startCallers(20 * wire.Millisecond)
	p.w.run(wire.Time(blackoutAfter+p.w.between(0, wire.Second)), func() bool { return false })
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
	if err := p.c.contradictions(); err != nil {
		return err
	}
	p.forgive()
	return p.judge()
}

// serveAgain waits until the shards serve after the second power loss, and starts the missing host.
// A shard needs this host if the power failed while the shard was beginning again with it.
func (p *blackout) serveAgain() error {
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

// forming reports whether a shard waits to begin again as it was decided before.
func (p *blackout) forming() bool {
	for _, shard := range p.c.shards {
		for _, s := range shard {
			if s.engine != nil && s.engine.State().Status == paxos.Forming {
				return true
			}
		}
	}
	return false
}

// separate cuts all hosts off from each other, but not from the clients, for longer than a power
// loss may take back. At first leaders still reply early, and only records have these transactions.
// It returns the host of a leader.
func (p *blackout) separate() *host {
	leader := p.c.shards[0][int(p.c.views[0])%p.plan().Replicas].host
	for h := range p.c.hosts {
		p.c.net.isolate(map[int]bool{h: true}, len(p.c.hosts), false, true)
	}
	p.w.run(p.w.now.Add(blackoutBound+p.w.between(0, wire.Second)), func() bool { return false })
	return leader
}

// cutPower kills all hosts. What was not on disk is gone. If late is not nil, this host starts
// last.
func (p *blackout) cutPower(late *host) {
	p.c.net.heal()
	p.cuts, p.memory.void = append(p.cuts, p.w.now), true
	p.before = slices.Clone(p.c.epochs)
	for g := range p.c.shards {
		p.c.decided[g], _ = max(p.c.decided[g], p.c.epochs[g]).Next()
	}
	p.missing = late
	if late == nil && p.w.chance(0.4) {
		p.missing = p.c.hosts[p.w.rand.Intn(len(p.c.hosts))]
	}
	// At the first level the logs have no entry. Such a shard begins again only with all members.
	if p.plan().storedLevel == feature.First && len(p.cuts) == 1 {
		p.missing = nil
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

// serves reports whether each shard has a leader in a new generation that has rolled back, and
// has reached the floor.
func (p *blackout) serves() bool {
	for g, shard := range p.c.shards {
		serving := false
		for _, s := range shard {
			if s.engine != nil {
				now := s.engine.State()
				serving = serving || now.Role.Serving && now.Epoch > p.before[g] &&
					!s.engine.Participant().RollbackDue() && s.engine.Participant().Level() >= feature.Oldest
			}
		}
		if !serving {
			return false
		}
	}
	return true
}

// countMerged counts what the shards have merged since they began again.
func (p *blackout) countMerged() {
	for _, shard := range p.c.shards {
		for _, s := range shard {
			if s.engine != nil {
				p.c.situations[coldMerged] += int(s.engine.State().Merged)
			}
		}
	}
}

// forgive makes the outcomes unknown that were reported shortly before the power loss. What such a
// transaction has read may be lost, too. So may the reason for which it was aborted, and a shard
// may still have the transaction and commit it.
func (p *blackout) forgive() {
	for i := range p.simulation.history {
		t := &p.simulation.history[i]
		for _, at := range p.cuts {
			if t.Start < int64(at) && t.End > int64(at.Add(-blackoutBound)) {
				t.Outcome = check.Unknown
				*t = onlyWrites(*t)
			}
		}
	}
}
