package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

var coldScenarios = []struct {
	play    func() string
	mutants []string
}{
	{asksOnlyInDoubt, []string{"cold-start-asks-all", "accepted-loss-asks-nobody", "upgrade-asks-nobody"}},
	{wholeLevelWaitsForAll, []string{"whole-level-beside-old-shard", "level-told-before-disk"}},
	{levelIsNotToldBeforeRollback, []string{"level-told-before-rollback"}},
}

func TestColdStartsWithoutOtherShards(t *testing.T) {
	for _, s := range coldScenarios {
		if wrong := s.play(); wrong != "" {
			t.Error(wrong)
		}
	}
}

// run lets two seconds pass.
func (p *powerCut) run() {
	for range 100 {
		p.now = p.now.Add(20 * wire.Millisecond)
		for _, s := range p.shards {
			s.SetTime(p.now, txn.Timestamp(p.now))
			s.Tick(p.now)
			p.deliver(s)
		}
	}
}

// follow gives each shard a new leader that does not lead yet.
func (p *powerCut) follow() {
	for _, s := range p.shards {
		s.Leader = New(&s.state.Reader, Config{})
	}
}

// Only a cold start at the level goes on without the other shards.
func asksOnlyInDoubt() string {
	for _, level := range []wire.Level{feature.Whole - 1, feature.Whole} {
		for _, cold := range []bool{false, true} {
			p := newPowerCutAt(1, level)
			p.play()
			s := p.shards[0]
			restore := s.state.RestoreCopy
			if cold {
				restore = s.state.RestoreCold
			}
			restore(wire.Generation(1).Base()+1, nil)
			p.follow()
			s.Lead(p.now, 1)
			if p.run(); (s.role == leading) != (cold && level == feature.Whole) {
				return fmt.Sprintf("level %d, cold %t: role %d", level, cold, s.role)
			}
		}
	}
	return ""
}

// The last shard is upgraded late, and its disks lag.
func wholeLevelWaitsForAll() string {
	p := newPowerCutAt(1, feature.Disks-1)
	p.follow()
	first, last := p.shards[0], p.shards[len(p.shards)-1]
	for _, s := range p.shards {
		if s.Lead(p.now, 1); s != last {
			s.SetLevel(feature.Whole)
		}
	}
	if p.run(); first.state.Level() != feature.Whole-1 {
		return fmt.Sprintf("level %d beside a shard whose votes wait for no disk", first.state.Level())
	}
	last.SetDiskOp(last.state.Applied())
	last.SetLevel(feature.Disks)
	if p.run(); first.state.Level() != feature.Whole-1 {
		return fmt.Sprintf("level %d beside a shard whose earlier votes may be on no disk", first.state.Level())
	}
	last.SetDiskOp(last.state.Applied())
	if p.run(); first.state.Level() != feature.Whole {
		return fmt.Sprintf("level %d after the upgrade", first.state.Level())
	}
	return ""
}

// A shard that may still roll back keeps the others below the level.
func levelIsNotToldBeforeRollback() string {
	p := newPowerCutAt(1, feature.Whole-1)
	p.play()
	p.shards[1].begin(txn.Timestamp(p.now), 1)
	p.follow()
	asks, asked := p.shards[0], p.shards[1]
	asks.Lead(p.now, 1)
	asks.SetLevel(feature.Whole)
	asked.Lead(p.now, 1)
	if p.run(); asked.role != rollingBack || asks.levels.Next != asked.id {
		return fmt.Sprintf("shard 1 has role %d, and the poll is at %v", asked.role, asks.levels.Next)
	}
	return ""
}
