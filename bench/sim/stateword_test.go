package sim

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

func TestSlowStateWordIsExhausted(t *testing.T) {
	if err := exhaustStateWord(); err != nil {
		t.Error(err)
	}
}

// exhaustStateWord lets a cluster, without any faults, write more ops than a state word can count.
// Nothing but the fence itself ends a generation there.
func exhaustStateWord() error {
	const runs, operations, within = 3, 1500, 30 * wire.Second
	for seed, run := int64(1), 0; run < runs; seed++ {
		s := newSimulation(seed)
		if k := s.plan().Kernel; k.Words == 0 || k.Switched || s.plan().AwaitSync || s.plan().distance > 0 || !k.Offloads.Has(replica.OffloadAck) {
			continue
		}
		run++
		s.startCallers(20 * wire.Millisecond)
		rested := s.w.run(wire.Time(within), func() bool { return s.report.Operations() >= operations })
		s.stopping, s.healed = true, true
		rested = rested && s.w.run(s.w.now.Add(healing), s.quiet)
		switch {
		case s.w.failed != nil:
			return fmt.Errorf("seed %d: %w", seed, s.w.failed)
		case !rested:
			return fmt.Errorf("seed %d: after %d operations the cluster does not go on: %s", seed, s.report.Operations(), s.unrest())
		}
		for _, shard := range s.c.shards {
			f, beyond := offloadWorkOf(s.c.shards), wire.Op(s.plan().Kernel.Words)+shard[0].engine.State().Epoch.Base()
			if s.c.situations[kernelExhausted] == 0 || f.stored == 0 || shard[0].engine.State().Last <= beyond {
				return fmt.Errorf("seed %d: %v ended at op %d of %d, %d fences near the end", seed, shard[0],
					shard[0].engine.State().Last, beyond, s.c.situations[kernelExhausted])
			}
		}
		if err := s.judge(); err != nil {
			return err
		}
	}
	return nil
}
