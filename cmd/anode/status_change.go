package main

import (
	"fmt"
	"io"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/status"
)

// printChanges prints the changes of members and moves of slots in which each node takes part.
func printChanges(out io.Writer, nodes []admin.NodeStatus) {
	for i := range nodes {
		for _, line := range changeLines(&nodes[i]) {
			fmt.Fprintf(out, "\nnode %s: change: %s\n", nodes[i].Node, line)
		}
	}
}

// changeLines says which shards a node copies, and what the changes of its own shards wait for, as
// far as it knows.
func changeLines(n *admin.NodeStatus) []string {
	var c overview.Cluster
	for i := range n.Replicas {
		if r := &n.Replicas[i]; len(r.Change.Wanted) > 0 {
			c.Shards = append(c.Shards, overview.Shard{Shard: uint32(r.Shard), Change: &overview.Change{Waits: status.Wait(r.Change.Waits), Nodes: r.Change.Nodes}})
		}
	}
	lines := c.Changes()
	for i := range n.Replicas {
		if s := &n.Replicas[i].Slots; s.Target != nil {
			m := overview.Move{Step: s.Step, Target: *s.Target, Slots: s.Moving, Waits: s.Waits}
			lines = append(lines, fmt.Sprintf("%v: %s", n.Replicas[i].Shard, m.Words()))
		}
	}
	for _, l := range n.Learners {
		what := "this node has copied it"
		if !l.Ready {
			what = "this node copies it, and has " + formatBytes(l.Copied)
		}
		lines = append(lines, fmt.Sprintf("shard %d: %s", uint32(l.Shard), what))
	}
	return lines
}
