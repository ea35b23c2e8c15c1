package sim

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// loseView cuts off the leader of shard 0, which still appends entries. The others choose their own
// in the next view, and all lose power before that view is on a disk. before runs at that moment.
func loseView(seed int64, before func(*powerLoss)) (situations map[string]int, err error) {
	_, err = runPowerLoss(seed, func(p *Plan) {
		p.Hosts, p.Shards, p.Replicas, p.Clients, p.AwaitSync, p.Large, p.Window = 3, 2, 3, 12, false, false, 64
	}, func(p *powerLoss) {
		situations = p.c.situations
		p.work(busyFor)
		p.await(healing, p.serves)
		shard, view := p.c.shards[0], p.c.views[0]
		leader := shard[int(view%3)]
		p.c.net.isolate(map[int]bool{leader.host.id: true}, len(p.c.hosts), true, true)
		p.lull = 0
		p.w.run(p.w.now.Add(wire.Second), func() bool {
			return slices.ContainsFunc(shard, func(s *hosted) bool { return s != leader && s.seen.Status == paxos.Changing })
		})
		for _, s := range shard {
			s.journal.hangs = s != leader
		}
		p.work(lossWindow)
		before(p)
		for _, h := range p.c.hosts {
			p.cutPower(h)
		}
		for _, s := range shard {
			s.journal.hangs = false
		}
	})
	return situations, err
}

// A shard may begin again with entries that a lost view had replaced. The same difference is a
// failure if no lost view explains it.
func TestCopyMayDifferFromLostViewOnly(t *testing.T) {
	seed := int64(1)
	for ; ; seed++ {
		situations, err := loseView(seed, func(*powerLoss) {})
		if err != nil {
			t.Fatal(err)
		}
		if situations[rivalCopy] > 0 {
			break
		}
		if seed == 100 {
			t.Fatal("no run has a copy that differs from a lost view")
		}
	}
	t.Logf("seed %d", seed)
	for name, change := range map[string]func(*powerLoss){
		"the other state is of the same view": func(p *powerLoss) {
			for op, state := range p.c.hashes[0] {
				p.c.hashes[0][op] = reached{state.hash, min(state.view, p.c.shards[0][0].journal.disk.view)}
			}
		},
		"no replica has lost a view": func(p *powerLoss) {
			for _, s := range p.c.shards[0] {
				s.entered = 0
			}
		},
	} {
		if _, err := loseView(seed, change); err == nil || !strings.Contains(err.Error(), "the state after op") {
			t.Errorf("%s: the run ends with %v", name, err)
		}
	}
}

// Replicas of a running shard must have the same state, whatever the views.
func TestDivergingStateIsNoticed(t *testing.T) {
	_, err := runPowerLoss(1, func(*Plan) {}, func(p *powerLoss) {
		s := p.c.shards[0][0]
		now := s.engine.State()
		s.entered = now.LastNormal + 1
		p.c.hashes[0][now.Applied] = reached{s.engine.Hash() + 1, s.entered}
		p.c.compareStates(s, now.Applied)
	})
	if err == nil || !strings.Contains(err.Error(), "the state after op") {
		t.Fatalf("the run ends with %v", err)
	}
}
