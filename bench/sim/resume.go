package sim

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/shard/replica"
)

// Situations of offloads. In addition, every reason that the programs report is counted as "kernel:
// reason".
const (
	kernelAlone         = "kernel program handles a packet while the process is paused"
	kernelFencedBetween = "fence between a program's checks and its claim"
	kernelFenceFound    = "fence that found entries which only the kernel had"
	kernelGapResumed    = "offload resumed after a gap"
	kernelFullResumed   = "offload resumed after a full log"
	kernelSwitched      = "offloads switched"
	kernelDetached      = "programs attached or detached"
	kernelClaimed       = "entry claimed by user space"
	kernelClaimLost     = "claim lost to a kernel program"
	kernelPlain         = "entry appended without offloads"
	kernelStored        = "entry stored by a kernel program"
	kernelRecorded      = "proposal recorded by a kernel program"
	kernelCounted       = "acknowledgement counted by a kernel program"
	kernelBroadcast     = "entry broadcast by a kernel program"
	kernelFences        = "fence"
	kernelExhausted     = "fence because the state word is exhausted"
)

// countKernels reads the counters of the kernel programs at the end of a run.
func (c *cluster) countKernels() {
	for _, s := range running(c.shards...) {
		if s.offload != nil {
			s.countKernel()
		}
	}
}

func (s *hosted) countKernel() {
	for reason, n := range s.offload.slot.Counts {
		if n > 0 {
			s.c.situations["kernel: "+model.Reason(reason).String()] += int(n)
		}
	}
	f := s.replica.Offload()
	for name, n := range map[string]uint64{
		kernelClaimed: f.Claimed, kernelClaimLost: f.ClaimsLost, kernelPlain: f.Plain, kernelStored: f.Offloaded, kernelRecorded: f.Proposals,
		kernelCounted: f.Counted, kernelBroadcast: f.Broadcasts, kernelFences: f.Fences,
	} {
		s.c.situations[name] += int(n)
	}
}

const (
	// resumeOperations is the number of commits without faults after which offloads must work
	// again.
	resumeOperations = 60
	// resumeShare is the share of their log entries that kernel programs must handle.
	resumeShare = 0.5
)

// goOn runs the clients without faults, and checks that the offloads work again.
func (s *simulation) goOn() error {
	k := s.plan().Kernel
	if k.Offloads == replica.NoOffloads {
		return nil
	}
	before, target := offloadWorkOf(s.c.shards), s.report.Committed+resumeOperations
	s.stopping = false
	for _, c := range s.workers {
		c.next()
	}
	worked := s.w.run(s.w.now.Add(s.healing()), func() bool { return s.report.Committed >= target })
	s.stopping = true
	if !s.w.run(s.w.now.Add(s.healing()), s.quiet) || !worked {
		return s.failed("the cluster does not serve after all faults are repaired: " + s.unrest())
	}
	did := offloadWorkOf(s.c.shards)
	did.minus(before)
	if k.Words != 0 || s.c.mixedKeys() {
		return nil // its state word may be exhausted, or the leader may have another key
	}
	return did.resumed(s.plan().steadyOffloads(), s.c.plan.AwaitSync)
}

// offloadWork sums up the work of kernel programs.
type offloadWork struct{ stored, other, counted, broadcast, unicast float64 }

// entries counts the entries that followers have accepted.
func (w *offloadWork) entries() float64 { return w.stored + w.other }

func offloadWorkOf(shards [][]*hosted) (w offloadWork) {
	for _, s := range slices.Concat(shards...) {
		f := s.replica.Offload()
		w.stored += float64(f.Offloaded)
		w.other += float64(f.Claimed + f.Plain)
		w.counted += float64(f.Counted)
		w.broadcast += float64(f.Broadcasts)
		w.unicast += float64(f.Unicasts)
	}
	return w
}

func (w *offloadWork) minus(o offloadWork) {
	w.stored -= o.stored
	w.other -= o.other
	w.counted -= o.counted
	w.broadcast -= o.broadcast
	w.unicast -= o.unicast
}

// resumed reports which offload does not work again.
func (w *offloadWork) resumed(o replica.Offloads, awaitSync bool) error {
	switch {
	case awaitSync && w.stored > 0:
		return fmt.Errorf("kernel programs stored %.0f entries that must be on disk first", w.stored)
	case o.Has(replica.OffloadAck) && !awaitSync && w.stored < resumeShare*w.entries():
		return fmt.Errorf("kernel programs stored only %.0f of %.0f entries after all faults were repaired", w.stored, w.entries())
	case o.Has(replica.OffloadBroadcast) && w.broadcast < resumeShare*(w.broadcast+w.unicast):
		return fmt.Errorf("kernel programs broadcast only %.0f of %.0f entries after all faults were repaired", w.broadcast, w.broadcast+w.unicast)
	case o.Has(replica.OffloadQuorum) && w.counted == 0 && w.broadcast+w.unicast > 0:
		return fmt.Errorf("kernel programs counted no acknowledgement after all faults were repaired")
	}
	return nil
}
