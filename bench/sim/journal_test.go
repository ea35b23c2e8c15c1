package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// All hosts lose power twice, and the second time two of three replicas have just received a
// snapshot that is in no checkpoint yet. With synced journals, nothing is lost.
func TestSlowTwoPowerCuts(t *testing.T) {
	if why := cutPowerTwice(t); why != "" {
		t.Error(why)
	}
}

// cutPowerTwice returns what is wrong after the power losses.
func cutPowerTwice(t *testing.T) string {
	const enough = 3
	met := 0
	for seed := int64(1); met < enough; seed++ {
		if seed > 200 {
			t.Fatalf("only %d runs had two replicas without a checkpoint", met)
		}
		s := newCutSimulation(seed, false, Cut{Faults: wire.Second})
		if !s.plan().AwaitSync || s.plan().Replicas != 3 {
			continue
		}
		s.startCallers(20 * wire.Millisecond)
		s.w.run(wire.Time(wire.Second), func() bool { return false })
		s.stopping, s.healed = true, true
		if !s.w.run(s.w.now.Add(healing), s.quiet) {
			t.Fatalf("seed %d: no rest: %s, %v", seed, s.unrest(), s.w.failed)
		}
		// The log of one replica now begins after the last entry. The journals of the others do not
		// know that this entry is chosen, so they need a snapshot.
		for _, shard := range s.c.shards {
			for x := shard[2]; x.journal.disk.base < x.engine.State().Applied; {
				x.journal.checkpoint()
			}
		}
		s.restartAll()
		if !s.w.run(s.w.now.Add(2*wire.Second), s.mostReplaced) {
			continue
		}
		met++
		s.restartAll()
		if !s.w.run(s.w.now.Add(healing), s.quiet) {
			return s.unrest()
		}
		if err := s.judge(); err != nil {
			return err.Error()
		}
	}
	return ""
}

// restartAll kills all hosts at once, and starts them again.
func (s *simulation) restartAll() {
	for _, h := range s.c.hosts {
		s.c.kill(h)
	}
	for _, h := range s.c.hosts {
		s.c.start(h)
	}
}

// mostReplaced reports whether most replicas of a shard have a state that is in no checkpoint.
func (s *simulation) mostReplaced() bool {
	for _, shard := range s.c.shards {
		n := 0
		for _, x := range shard {
			if x.journal.disk.replaced {
				n++
			}
		}
		if n > len(shard)/2 {
			return true
		}
	}
	return false
}
