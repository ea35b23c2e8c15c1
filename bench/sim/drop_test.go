package sim

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// Two of three replicas drop their keys for a snapshot from the third. At some point of the copy
// that one dies, and perhaps the power fails. The two must elect a leader, and lose nothing.
func TestSlowTheSourceDiesAfterKeysAreDropped(t *testing.T) {
	const points = 8
	reloads := 0
	for seed, point := int64(1), 0; point < points || reloads == 0; seed++ {
		if seed > 2000 {
			t.Fatalf("only %d runs have dropped keys, and %d replicas have needed them", point, reloads)
		}
		s := newCutSimulation(seed, false, Cut{Faults: wire.Second})
		if !s.plan().AwaitSync || s.plan().Replicas != 3 || !s.plan().dropsKeys() {
			continue
		}
		await := func(what string, holds func() bool) {
			if !s.w.run(s.w.now.Add(healing), holds) {
				t.Fatalf("seed %d: no %s: %s, %v", seed, what, s.unrest(), s.w.failed)
			}
		}
		s.startCallers(20 * wire.Millisecond)
		s.w.run(wire.Time(wire.Second/2), func() bool { return false })
		s.stopping, s.healed = true, true
		await("rest", s.quiet)
		shard := s.c.shards[0]
		source := shard[1] // the next leader; see cutPowerTwice for why the others need a snapshot
		for source.journal.disk.base < source.engine.State().Applied {
			source.journal.checkpoint()
		}
		s.restartAll()
		if !s.w.run(s.w.now.Add(2*wire.Second), func() bool { return slices.ContainsFunc(shard, (*hosted).dropped) }) {
			continue
		}
		s.w.run(s.w.now.Add(wire.Duration(point*point)*20*wire.Microsecond), func() bool { return false })
		if point++; point%4 == 0 {
			s.restartAll()
		}
		s.c.kill(source.host)
		await("leader", func() bool {
			return slices.ContainsFunc(running(shard), func(x *hosted) bool { return x.engine.State().Role.Serving })
		})
		source.host.wipe() // so it copies the new leader
		s.c.start(source.host)
		await("rest", s.quiet)
		if err := s.judge(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		reloads += s.c.situations[keysReloaded]
	}
}
