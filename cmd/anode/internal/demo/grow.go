package demo

import (
	"context"
	"fmt"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/txn/topology"
)

// growTimeout bounds the moves of all replicas and slots.
const growTimeout = 10 * time.Minute

// grow adds a node and a shard, and waits until both have their shares.
func (cfg *Config) grow(ctx context.Context, c *local.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, growTimeout)
	defer cancel()
	began := time.Now()
	i, err := c.AddNode(ctx)
	if err != nil {
		return fmt.Errorf("add a node: %w", err)
	}
	cfg.say("%s: joined; replicas move to it, and keys to a new shard", c.Topology.Nodes[i].Name)
	if err := c.Rebalance(ctx, cfg.Shards+1); err != nil {
		return fmt.Errorf("add a shard: %w", err)
	}
	cfg.say("%v: added; everything has moved after %v", topology.ID(cfg.Shards), time.Since(began).Round(time.Millisecond))
	return nil
}

// grown reports whether a client that asks only the new node finds the new shard with its share of
// the slots, and whether that node has replicas.
func (cfg *Config) grown(ctx context.Context, c *local.Cluster) (bool, error) {
	db, err := client.Open(ctx, client.Config{Servers: c.Servers()[cfg.Nodes:], Key: c.ClientKey()})
	if err != nil {
		return false, fmt.Errorf("connect to the new node: %w", err)
	}
	defer db.Close()
	if _, err := db.Snapshot(ctx); err != nil { // by which each shard confirms its slots
		return false, fmt.Errorf("ask all shards: %w", err)
	}
	owned := extra.Of(db).Layout().Entry(wire.ShardID(cfg.Shards)).Slots.Count()
	spare := (cfg.Shards+1)*c.Topology.Replicas(0) <= cfg.Nodes // there are more nodes than replicas
	return owned >= topology.Slots/(cfg.Shards+1) && (spare || len(c.Node(cfg.Nodes).Status(ctx)) > 0), nil
}
