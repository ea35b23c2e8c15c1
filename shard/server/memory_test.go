package server

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard"
)

// The logs of all replicas of a node together stay below a limit, unless each has only the minimum.
func TestNodesShareTheirLogs(t *testing.T) {
	const nodeLogBytes, minLogBytes = 24 << 20, 1 << 20
	for _, groups := range []int{1, 3, 12, 24, 100} {
		c := Config{Name: "n0", Limits: paxos.DefaultLimits()}
		for i := range 3 {
			c.Topology.Nodes = append(c.Topology.Nodes, shard.Node{Name: fmt.Sprintf("n%d", i)})
		}
		c.Topology.Groups = shard.Place(c.Topology.Nodes, groups, 3)
		c.shareMemory()
		keep := c.Limits.KeepBytes
		if keep > paxos.DefaultLimits().KeepBytes || keep < minLogBytes || keep*groups > max(nodeLogBytes, groups*minLogBytes) {
			t.Errorf("%d groups keep %d bytes each", groups, keep)
		}
	}
	few := Config{Name: "n0", Limits: paxos.Limits{KeepBytes: 1 << 16}}
	if few.shareMemory(); few.Limits.KeepBytes != 1<<16 {
		t.Errorf("a lower limit of the operator's becomes %d", few.Limits.KeepBytes)
	}
}
