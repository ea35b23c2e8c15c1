package server

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/internal/process"
	"github.com/anodekv/anode/txn/history"
)

const (
	// historyShare is the divisor of a node's memory for the histories of all its replicas.
	historyShare = 16
	// warnShare is the part of the room for data, in percent, at which an operator is warned.
	warnShare = 80
	// memoryWatch is how often to check that.
	memoryWatch = time.Second
)

// ProcessMemory returns how much memory this process may take: the limit of its control groups or,
// if they have none, the memory of the machine. It is 0 if the system does not say, which only
// Linux does.
func ProcessMemory() int64 { return process.Limit(1) }

// nodesHere returns how many nodes run on the machine of this one, itself included.
func (c *Config) nodesHere() int {
	self, _ := c.Topology.Node(c.Name)
	here := 0
	for i := range c.Topology.Nodes {
		if c.Topology.Nodes[i].Host == self.Host {
			here++
		}
	}
	return max(here, 1)
}

// shareMemory divides the memory of a node, and limits the logs and histories of its replicas.
func (c *Config) shareMemory() *process.Memory {
	replicas := max(len(c.Topology.ReplicasOn(c.Name)), 1)
	m := process.NewMemory(c.MemoryLimit, replicas)
	if c.MemoryLimit != 0 {
		c.WatchHistory = min(cmp.Or(c.WatchHistory, history.DefaultBytes), c.MemoryLimit/historyShare/int64(replicas))
	}
	lower(&c.Limits.KeepBytes, m.Keep)
	c.Limits.PinBytes = min(cmp.Or(c.Limits.PinBytes, paxos.DefaultLimits().PinBytes), m.Pin)
	return m
}

// lower replaces a limit that is not set, or higher.
func lower(limit *int, to int) {
	if *limit == 0 || *limit > to {
		*limit = to
	}
}

// watchMemory warns before writes are refused.
func (n *Node) watchMemory(ctx context.Context) {
	if n.memory.Limit == 0 {
		return
	}
	for tick := time.Tick(memoryWatch); wait.For(ctx, tick); {
		about := admin.Problem{Cause: admin.CauseMemory, Severity: admin.Warning}
		taken, room := n.memory.Taken(), n.memory.Data
		if taken < room/100*warnShare {
			n.Solved(about)
			continue
		}
		about.Text = fmt.Sprintf("the data takes %d MB of the %d MB for which this node has room; beyond that its shards refuse all writes but "+
			"deletes. Delete something, or raise memory-limit, which is %d MiB", taken/1e6, room/1e6, n.memory.Limit>>20)
		about.Resolved = "there is room for more data again"
		n.Report(about)
	}
}
