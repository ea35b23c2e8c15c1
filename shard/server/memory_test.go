package server

import (
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/process"
)

// The logs of all replicas of a node together stay below a limit, unless each has only the minimum.
func TestNodesShareTheirLogs(t *testing.T) {
	const nodeLogBytes, minLogBytes = 24 << 20, 1 << 20
	for _, shards := range []int{1, 3, 12, 24, 100} {
		n := Node{cfg: Config{Limits: paxos.DefaultLimits()}, memory: process.NewMemory(0, shards)}
		keep := n.limits().KeepBytes
		if keep > paxos.DefaultLimits().KeepBytes || keep < minLogBytes || keep*shards > max(nodeLogBytes, shards*minLogBytes) {
			t.Errorf("%d groups keep %d bytes each", shards, keep)
		}
	}
	few := Node{cfg: Config{Limits: paxos.Limits{KeepBytes: 1 << 16}}, memory: process.NewMemory(0, 1)}
	if keep := few.limits().KeepBytes; keep != 1<<16 {
		t.Errorf("a lower limit of the operator's becomes %d", keep)
	}
}

func TestTheKernelsMemoryCountsAndFits(t *testing.T) {
	const mib = 1 << 20
	n := Node{cfg: Config{Durability: Async}, memory: process.NewMemory(256*mib, 16)}
	for range 16 {
		n.hosted.list.Store(new(append(n.hosted.all(), &hosted{})))
	}
	small := n.outsideHeap()
	if rings := 16 * int64(n.memory.Plan().Ring); small <= rings || small > 64*mib || n.memory.Plan().Least() > 256*mib {
		t.Errorf("rings and sockets take %d MiB of %+v", small/mib, n.memory.Plan())
	}
	n.hosted.all()[0].ringBytes.Store(RingBytes)
	mixed := n.outsideHeap()
	if mixed < small+RingBytes/2 {
		t.Error("the larger ring of an earlier replica does not count")
	}
	if n.cfg.Offload = offload.Auto; n.outsideHeap() < mixed+12*mib {
		t.Error("the logs in the kernel do not count")
	}
}
