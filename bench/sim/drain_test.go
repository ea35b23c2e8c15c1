package sim

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// The next iteration reads the entries that the offload has stored, also if no message has arrived.
func TestStoredEntriesWaitForNoMessage(t *testing.T) {
	if err := storedWithoutAMessage(); err != nil {
		t.Error(err)
	}
}

func storedWithoutAMessage() error {
	const enough = 20
	seed := int64(1)
	for ; newSimulation(seed).plan().Kernel.Offloads != replica.AllOffloads || newSimulation(seed).plan().AwaitSync; seed++ {
	}
	s := newSimulation(seed)
	s.c.plan.Kernel.Lag = 0
	s.startCallers(0)
	waited := 0
	s.w.run(wire.Time(10*wire.Second), func() bool {
		for _, shard := range s.c.shards {
			for _, f := range shard {
				if waited < enough && f.offload != nil && len(f.inbox) == 0 && !f.turning && f.offload.slot.Pending() > 0 && !f.offload.slot.State.Fenced() {
					before := f.replica.Offload()
					f.iterate()
					after := f.replica.Offload()
					if after.ClaimsLost > before.ClaimsLost {
						continue // the kernel has stored an entry during the iteration
					}
					claimed := after.Claimed - before.Claimed // by user space, in this iteration
					if n := f.offload.slot.Pending() - int(claimed); n > 0 {
						s.w.fail("%v: %d entries are still not taken in", f, n)
					}
					waited++
				}
			}
		}
		return waited == enough
	})
	switch {
	case s.w.failed != nil:
		return s.w.failed
	case waited < enough:
		return fmt.Errorf("entries waited only %d times, of %d", waited, enough)
	}
	return nil
}
