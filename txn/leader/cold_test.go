package leader

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
)

var coldScenarios = []struct {
	play    func() string
	mutants []string
}{
	{asksOnlyInDoubt, []string{"cold-start-asks-all", "accepted-loss-asks-nobody", "upgrade-asks-nobody"}},
	{wholeLevelWaitsForAll, []string{"whole-level-beside-old-shard", "level-told-before-disk"}},
	{levelIsNotToldBeforeRollback, []string{"level-told-before-rollback"}},
	{servesFromTheFloor, []string{"serves-below-floor"}},
	{servesWithAnAppliedLog, []string{"raises-overlap"}},
	{oldEntriesKeepTheirMeaning, []string{"last-without-level", "spares-at-old-level"}},
	{raisesAfterRollback, []string{"serves-after-rollback"}},
	{newShardAsksNobody, []string{"empty-shard-polls"}},
	{lostShardIsNotAwaited, []string{"lost-shard-locks-others"}},
	{silentShardIsGivenUp, []string{"silent-shard-locks-others"}},
	{oldShardIsNotGivenUp, []string{"old-shard-given-up"}},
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
			if p.run(); (s.role > rollingBack) != (cold && level == feature.Whole) {
				return fmt.Sprintf("level %d, cold %t: role %d", level, cold, s.role)
			}
		}
	}
	return ""
}

// The last shard is upgraded late, and its disks lag.
func wholeLevelWaitsForAll() string {
	p := oldData()
	first, last := p.shards[0], p.shards[len(p.shards)-1]
	for _, s := range p.shards {
		if s.Lead(p.now, 1); s != last {
			s.SetLevel(feature.Oldest)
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
	if p.run(); first.state.Level() != feature.Oldest || !first.Leads() {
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
	asks.SetLevel(feature.Oldest)
	asked.Lead(p.now, 1)
	if p.run(); asked.role != rollingBack || !slices.Contains(asks.Raise().Awaited, asked.id) {
		return fmt.Sprintf("shard 1 has role %d, and the poll awaits %v", asked.role, asks.Raise().Awaited)
	}
	return ""
}

// oldData returns shards with transactions of a level whose votes wait for no disk. None leads.
func oldData() *powerCut {
	p := newPowerCutAt(1, feature.Disks-1)
	p.play()
	p.follow()
	return p
}

// upgrade lets some shards lead, with members that know the floor.
func (p *powerCut) upgrade(shards ...*cutShard) {
	for _, s := range shards {
		s.SetLevel(feature.Oldest)
		s.Lead(p.now, 1)
	}
}

// After a power loss, old data is rolled back first, and then raised.
func raisesAfterRollback() string {
	p := oldData()
	for _, s := range p.shards {
		s.begin(txn.Timestamp(p.now), 1)
	}
	p.follow()
	first := p.shards[0]
	p.upgrade(p.shards[1:]...)
	first.Lead(p.now, 1)
	if p.run(); first.state.RollbackDue() || first.Leads() {
		return fmt.Sprintf("role %d at level %d", first.role, first.state.Level())
	}
	first.SetLevel(feature.Oldest)
	p.run()
	for _, s := range p.shards {
		if !s.Leads() {
			return fmt.Sprintf("%v has role %d at level %d", s.id, s.role, s.state.Level())
		}
	}
	return ""
}

func newShardAsksNobody() string {
	p := newPowerCutAt(1, feature.First)
	p.follow()
	p.upgrade(p.shards[0])
	if p.run(); !p.shards[0].Leads() {
		return "a new shard waits for the others"
	}
	return ""
}

func lostShardIsNotAwaited() string {
	p := oldData()
	p.shards[0].SetLost(true)
	p.upgrade(p.shards[1:]...)
	if p.run(); !p.shards[1].Leads() {
		return "old data waits for a lost shard"
	}
	return ""
}

// A shard without a leader is awaited for a while, and clients learn which one it is.
func silentShardIsGivenUp() string {
	p := oldData()
	p.upgrade(p.shards[1:]...)
	s := p.shards[1]
	if p.run(); s.Leads() || !strings.Contains(s.notLeading().Detail, "waits for "+p.shards[0].id.String()) {
		return fmt.Sprintf("role %d: %+v", s.role, s.notLeading())
	}
	p.now = p.now.Add(times.RollbackPatience)
	if p.run(); !s.Leads() {
		return "old data waits for ever for a silent shard"
	}
	return ""
}

// A shard that answers with an old level can still lose its votes, so time does not end the wait.
func oldShardIsNotGivenUp() string {
	p := oldData()
	p.shards[0].Lead(p.now, 1)
	p.upgrade(p.shards[1:]...)
	for range 3 {
		p.now = p.now.Add(times.RollbackPatience / 2)
		p.run()
	}
	if p.shards[1].Leads() {
		return "old data is raised beside a shard whose votes wait for no disk"
	}
	return ""
}
