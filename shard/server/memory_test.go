package server

import (
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/internal/process"
)

// The logs of all replicas of a node together stay below a limit, unless each has only the minimum.
func TestNodesShareTheirLogs(t *testing.T) {
	const nodeLogBytes, minLogBytes = 24 << 20, 1 << 20
	for _, groups := range []int{1, 3, 12, 24, 100} {
		n := Node{cfg: Config{Limits: paxos.DefaultLimits()}, memory: process.NewMemory(0, groups)}
		keep := n.limits().KeepBytes
		if keep > paxos.DefaultLimits().KeepBytes || keep < minLogBytes || keep*groups > max(nodeLogBytes, groups*minLogBytes) {
			t.Errorf("%d groups keep %d bytes each", groups, keep)
		}
	}
	few := Node{cfg: Config{Limits: paxos.Limits{KeepBytes: 1 << 16}}, memory: process.NewMemory(0, 1)}
	if keep := few.limits().KeepBytes; keep != 1<<16 {
		t.Errorf("a lower limit of the operator's becomes %d", keep)
	}
}
