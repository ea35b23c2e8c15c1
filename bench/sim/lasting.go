package sim

import (
	"context"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
)

// Lasting faults. The host of a leader gets one fault, and keeps it. After settleTime each shard
// must serve nearly as much as when that host leads nothing. No other host may transfer leadership,
// and none at all if the fault is at all hosts or at one client.

const (
	settleTime  = 4 * wire.Second
	measureTime = 400 * wire.Millisecond
	// servedShare is the least ratio of a degraded leader to a degraded follower. followerShare is
	// the least part of the load that is served with a degraded follower.
	servedShare, followerShare = 0.8, 0.5
	// idlePace is that of the steady writers while nothing is measured.
	idlePace = 60 * wire.Millisecond
	// firstOfSteady is the number of their first caller.
	firstOfSteady = 70_000

	handedOver = "sick leader that has handed over"
)

// lasting is a run with a lasting fault.
type lasting struct {
	*simulation
	fault lastingFault
	// degree is its strength, from 0 to 1. victim has it, and peer is a follower of the victim.
	degree       float64
	victim, peer *host
	// pace is the least time between two puts of a steady writer, and puts counts them by shard.
	pace wire.Duration
	puts []float64
}

// runLasting runs a seed with a lasting fault, with a [bystander], or with a [shardOutage].
func runLasting(seed int64) (Report, error) {
	turns := len(shardFaults) + len(lastingFaults) + len(troubles)
	if seed >= firstSpaceSeed && seed%int64(turns+1) == int64(turns) {
		return newLasting(seed, lastingShortage).run()
	}
	i := int(uint64(seed) % uint64(turns))
	if i < len(shardFaults) {
		return newShardOutage(seed, shardFaults[i]).run()
	}
	i -= len(shardFaults)
	if i >= len(lastingFaults) {
		return newBystander(seed, troubles[i-len(lastingFaults)]).run()
	}
	return newLasting(seed, lastingFaults[i]).run()
}

func lastingSituations() []Situation {
	all := within(always, handedOver)
	for _, t := range troubles {
		all = append(all, Situation{t.situation(), always})
	}
	for _, f := range shardFaults {
		all = append(all, Situation{f.situation(), always})
	}
	all = append(all, within(enough, paymentUnavailable, paymentOutlasted, withdrawnByClient, withdrawnVote)...)
	all = append(all, within(soon, watchBesideLock, watchStalled, stampForOtherKeys, stampRefused)...)
	return append(all, within(late, heldByDead, heldByReported, heldByLast)...)
}

func (l *lasting) run() (Report, error) { return l.finish(l.play()) }

func newLasting(seed int64, fault lastingFault) *lasting {
	l := &lasting{fault: fault}
	l.simulation = newPlanned(seed, false, Cut{}, func(p *Plan) {
		p.drawReaders(seed)
		p.drawSettings(seed, Mode{Lasting: true})
		p.Journal, p.Large, p.Crowd, p.Keep = p.Journal || l.fault.ofDisk, false, 0, 0
		p.Space = l.fault.ofSpace
	})
	net := l.c.net
	net.loss, net.late, net.base, net.jitter = 0, 0, net.base+200*wire.Microsecond, net.jitter/20
	l.mortality, l.lull, l.degree = 0, 150*wire.Millisecond, l.w.rand.Float64()
	l.steady, l.nemesis.over, l.puts = true, true, make([]float64, l.plan().Shards)
	return l
}

func (l *lasting) play() error {
	l.startLoad()
	l.pace = idlePace
	for g := range wire.ShardID(len(l.puts)) {
		l.writeSteadily(g)
	}
	l.wait(wire.Second / 2)
	leader := l.leaderOf(0)
	if leader == nil {
		return l.failed("no leader before the fault")
	}
	l.victim, l.peer = leader.host, l.c.shards[0][(int(leader.self)+1)%l.plan().Replicas].host
	third := wire.Duration(3 * float64(measureTime/4) / l.measure(0, measureTime/4))
	l.nemesis.count[l.fault.name]++
	l.fault.inject(l)
	if l.fault.ofDisk { // it shows only when the ring fills up
		l.pace = third
	}
	l.wait(settleTime)
	if err := inOrder(l.judgeHandOvers, func() error { return l.judgeService(third) }); err != nil {
		return fmt.Errorf("%s, of degree %.2f at host %d: %w", l.fault.name, l.degree, l.victim.id, err)
	}
	if !l.repair() {
		return l.failed("the cluster has not converged after the repair: " + l.unrest())
	}
	return inOrder(l.c.contradictions, l.judge)
}

// leaderOf returns the replica that serves in the latest view of a shard, or nil.
func (s *simulation) leaderOf(g wire.ShardID) *hosted {
	for _, r := range s.c.shards[g] {
		if r.seen.Role.Serving && r.seen.LastNormal == s.c.views[g] {
			return r
		}
	}
	return nil
}

// writeSteadily lets a caller of the first client put new keys into one shard.
func (l *lasting) writeSteadily(g wire.ShardID) {
	c := l.clients[0].newCaller(firstOfSteady + int(g))
	c.do(func(ctx context.Context) {
		for !l.stopping {
			key, began := c.Unique(), l.w.now
			if l.c.shardOf([]byte(key)) != g {
				continue
			}
			if c.Put(ctx, key) {
				l.puts[g]++
			} else if l.fault.ofSpace {
				l.w.fail("a put to %v fails, and only one disk is short of space", g)
			}
			c.pause(began.Add(l.pace).Sub(l.w.now))
		}
	}, func() {})
}

// measure returns the puts of the shard with the fewest, at a pace for some time.
func (l *lasting) measure(pace, length wire.Duration) float64 {
	l.pace = pace
	l.wait(idlePace)
	clear(l.puts)
	l.wait(length)
	l.pace = idlePace
	return slices.Min(l.puts)
}

// judgeService compares what is served with what would be if the victim only followed.
func (l *lasting) judgeService(pace wire.Duration) error {
	if l.fault.blameless {
		return nil
	}
	offered, served := float64(measureTime/pace), l.measure(pace, measureTime)
	if served >= servedShare*offered {
		return nil
	}
	l.c.kill(l.victim)
	l.wait(2 * wire.Second)
	l.c.start(l.victim)
	l.wait(wire.Second)
	if following := l.measure(pace, measureTime); served < servedShare*following || following < followerShare*offered {
		return l.failed(fmt.Sprintf("a group serves %.0f of %.0f puts, and %.0f after the host has lost its leaders", served, offered, following))
	}
	return nil
}

// judgeHandOvers checks that only the victim has transferred leadership or is called degraded.
func (l *lasting) judgeHandOvers() error {
	for _, s := range running(l.c.shards...) {
		leader := l.leaderOf(s.shard)
		resigned := s.engine.Fitness().Report(s.host.clock.read(l.w.now).Now).Resigned
		var named fitness.Cause
		if leader != nil {
			named = leader.engine.Presence().Degraded[s.self].Cause
		}
		switch {
		case resigned == fitness.None && named == fitness.None:
		case s.host != l.victim || l.fault.blameless:
			return fmt.Errorf("%v is as well as the others; it has resigned for %v, and is called sick for %v", s, resigned, named)
		case named == fitness.None && !l.fault.ofDisk: // that silences it
			return fmt.Errorf("%v has resigned for %v, and nobody reports it", s, resigned)
		case resigned != fitness.None:
			l.c.situations[handedOver]++
		}
	}
	return nil
}
