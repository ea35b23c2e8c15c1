package local

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
)

// lookEvery is how often [Cluster.Rebalance] asks for the progress.
const lookEvery = 20 * time.Millisecond

// publishTime is how long it waits for the nodes that a plan needs.
const publishTime = time.Minute

// AddNode starts another node, at the ports after the last node's, and returns its index. It has no
// replicas until [Cluster.Rebalance].
func (c *Cluster) AddNode(ctx context.Context) (int, error) {
	i := len(c.nodes)
	node := c.cfg.node(int(c.Topology.Nodes[0].Port), i)
	c.Topology.Nodes, c.nodes, c.disks = append(slices.Clip(c.Topology.Nodes), node), append(c.nodes, nil), append(c.disks, &disk{})
	if err := c.StartNode(ctx, i); err != nil {
		c.Topology.Nodes, c.nodes, c.disks = c.Topology.Nodes[:i], c.nodes[:i], c.disks[:i]
		return 0, err
	}
	return i, nil
}

// Rebalance spreads the hash slots over a number of shards, and their replicas over the nodes, like
// `anode rebalance --shards`. With 0 the number stays. It returns when that is done. If the context
// ends before, the nodes go on, and another call waits again.
func (c *Cluster) Rebalance(ctx context.Context, shards int) error {
	nodes := remote.Cluster{Servers: c.Servers(), Keys: c.keys()}
	w := metadata.Wish{Shards: shards, Even: true}
	for i, n := range c.Topology.Nodes {
		if c.nodes[i] == nil {
			w.Down = append(w.Down, n.Name)
		}
	}
	d, err := await(ctx, nodes, &metadata.Metadata{}, func(d *metadata.Metadata) bool {
		return len(d.Nodes) >= len(c.nodes) && !slices.ContainsFunc(d.Nodes, func(n metadata.Node) bool { return n.Disk == 0 && !slices.Contains(w.Down, n.Name) })
	})
	if err != nil {
		return err
	}
	w.Drained = d.Plan.Drained
	plan, err := d.NextPlan(w)
	if err != nil {
		return fmt.Errorf("rebalance: %w", err)
	}
	next := *d
	next.Plan = plan
	if err := next.CheckPorts(); err != nil {
		return fmt.Errorf("rebalance: %w: raise Config.MaxShards", err)
	}
	stored, err := nodes.ReplacePlan(ctx, publishTime, d, plan)
	if err != nil {
		return fmt.Errorf("rebalance: %w", cmp.Or(ctx.Err(), err))
	}
	_, err = await(ctx, nodes, &stored.Metadata, func(d *metadata.Metadata) bool { return !d.Resharding() && !d.Changing() })
	return err
}

// Slots returns the slots of the shards that have taken part in a move, when none is under way.
func (c *Cluster) Slots(ctx context.Context) (slots.Entries, error) {
	nodes := remote.Cluster{Servers: c.Servers(), Keys: c.keys()}
	d, err := await(ctx, nodes, &metadata.Metadata{}, func(d *metadata.Metadata) bool { return !d.Resharding() })
	if err != nil {
		return nil, err
	}
	return d.Slots, nil
}

// await gives the nodes some entries, and returns their metadata when it meets a condition.
func await(ctx context.Context, nodes remote.Cluster, entries *metadata.Metadata, met func(*metadata.Metadata) bool) (*metadata.Metadata, error) {
	for {
		state, err := nodes.Publish(ctx, entries)
		switch {
		case err == nil && met(&state.Metadata):
			return &state.Metadata, nil
		case !wait.Sleep(ctx, lookEvery):
			return nil, fmt.Errorf("rebalance: %w", ctx.Err())
		case err != nil:
			return nil, fmt.Errorf("rebalance: %w", err)
		}
	}
}
