package anodetest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

const (
	defaultNodes  = 3
	defaultShards = 2
	maxNodes      = 9
	maxShards     = 64
	// patience is how long a healthy cluster may take for anything, on a busy machine.
	patience = 2 * time.Minute
)

// Option is an option of [Start].
type Option func(*Config)

// Config is what an [Option] changes. Its fields belong to the server, and may change with any
// release. Use the options of this package.
type Config = local.Config

// Nodes sets the number of nodes: 1, or 3 to 9. The default is 3. Each shard has replicas on three
// of them.
func Nodes(n int) Option { return func(c *local.Config) { c.Nodes = n } }

// Shards sets the number of shards, up to 64. The default is 2, so that transactions span shards.
func Shards(n int) Option { return func(c *local.Config) { c.Shards = n } }

// MaxShards reserves ports for so many shards, so that [Cluster.Rebalance] can add some.
func MaxShards(n int) Option { return func(c *local.Config) { c.MaxShards = n } }

// Log sets the logger of the nodes. By default they log nothing.
func Log(l *slog.Logger) Option { return func(c *local.Config) { c.Log = l } }

// Cluster is a running cluster. It is safe for concurrent use.
type Cluster struct {
	mu      sync.Mutex
	cluster *local.Cluster
	nodes   int
	faults  faults
	// These are pointers, so that Cluster stays comparable.
	lost    *losses
	cuts    *cuts
	layouts *layouts
}

// losses has the shards whose data has gone with killed nodes.
type losses struct{ shards map[topology.ID]bool }

// Start starts a cluster and waits until it serves, with all features. It stops the cluster when
// the test and its subtests end. If the cluster cannot be started, the test fails.
func Start(t testing.TB, opts ...Option) *Cluster {
	t.Helper()
	c := &Cluster{lost: &losses{shards: map[topology.ID]bool{}}, cuts: &cuts{open: map[cut]int{}}, layouts: &layouts{}}
	cfg := local.Config{Nodes: defaultNodes, Shards: defaultShards, Durability: server.Sync, FastCommits: true,
		Loses: c.faults.loses, Cuts: c.cuts.has}
	for _, opt := range opts {
		opt(&cfg)
	}
	if err := check(&cfg); err != nil {
		t.Fatalf("anodetest: %v", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cluster, err := local.Start(ctx, cfg)
	if err != nil {
		t.Fatalf("anodetest: start the cluster: %v", err)
	}
	c.cluster, c.nodes = cluster, cfg.Nodes
	t.Cleanup(c.stop)
	for i := range c.nodes {
		c.await(t, i)
	}
	c.awaitLevel(ctx, t, cmp.Or(cfg.FeatureLevel, feature.Newest))
	return c
}

func check(cfg *local.Config) error {
	switch {
	case cfg.Nodes != 1 && cfg.Nodes < 3 || cfg.Nodes > maxNodes:
		return fmt.Errorf("%d nodes: choose 1, or 3 to %d", cfg.Nodes, maxNodes)
	case cfg.Shards < 1 || cfg.Shards > maxShards:
		return fmt.Errorf("%d shards: choose 1 to %d", cfg.Shards, maxShards)
	}
	return nil
}

// Config returns the configuration with which [client.Open] connects to the cluster.
func (c *Cluster) Config() client.Config {
	return client.Config{Servers: c.cluster.Servers(), Key: c.cluster.ClientKey(), Cluster: c.cluster.Topology.Cluster}
}

// Open returns a client. It closes the client when the test ends, before the cluster stops.
func (c *Cluster) Open(t testing.TB) *client.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if !c.runs() {
		t.Fatalf("anodetest: all nodes were killed, so no client can be opened")
	}
	cfg := c.Config()
	cfg.Transport = client.TransportUDP // so that it keeps its address, see Isolate
	db, err := client.Open(ctx, cfg)
	if err != nil {
		t.Fatalf("anodetest: %v", err)
	}
	t.Cleanup(func() { _ = db.Close() })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.layouts.clients = append(c.layouts.clients, db)
	c.layouts.await(ctx, t, db)
	return db
}

// Kill stops a node at once, without any cleanup. The node loses its data. Nodes are numbered from
// 0.
func (c *Cluster) Kill(t testing.TB, node int) {
	t.Helper()
	c.checkNode(t, node)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.kill(node); err != nil {
		t.Fatalf("anodetest: kill node %d: %v", node, err)
	}
}

// kill kills a node, and notes if that leaves a shard with too few replicas to recover from.
func (c *Cluster) kill(node int) error {
	const majority = 2
	if c.cluster.Node(node) == nil {
		return nil
	}
	own, left := c.cluster.Node(node).Status(context.Background()), map[topology.ID]int{}
	c.cluster.Kill(node)
	for i := range c.nodes {
		if n := c.cluster.Node(i); n != nil {
			for _, r := range n.Status(context.Background()) {
				left[r.Group]++
			}
		}
	}
	for _, r := range own {
		if left[r.Group] < majority {
			c.lost.shards[r.Group] = true
		}
	}
	return c.cluster.LoseData(node)
}

// Restart restarts a node and waits until it has recovered its data from the other nodes. If it
// cannot, the test fails at once. That happens when most replicas of a shard were killed.
func (c *Cluster) Restart(t testing.TB, node int) {
	t.Helper()
	c.checkNode(t, node)
	c.mu.Lock()
	err := c.kill(node)
	if err == nil {
		err = c.cluster.StartNode(context.Background(), node)
	}
	if err == nil {
		err = c.lostAt(node)
	}
	c.mu.Unlock()
	if err != nil {
		t.Fatalf("anodetest: restart node %d: %v", node, err)
	}
	c.await(t, node)
}

// Rebalance changes the number of shards, and waits until all keys have moved, and the clients from
// [Cluster.Open] know that. More shards than at the start need the option [MaxShards].
func (c *Cluster) Rebalance(t testing.TB, shards int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c.mu.Lock()
	defer c.mu.Unlock()
	for shard := range c.lost.shards {
		t.Fatalf("anodetest: rebalance: %v", errLost(shard))
	}
	if err := c.cluster.Rebalance(ctx, shards); err != nil {
		t.Fatalf("anodetest: %v", err)
	}
	latest, err := c.cluster.Slots(ctx)
	if err != nil {
		t.Fatalf("anodetest: %v", err)
	}
	c.layouts.latest = latest
	for _, db := range c.layouts.clients {
		c.layouts.await(ctx, t, db)
	}
}

// lostAt returns an error if a node has a shard that can never recover.
func (c *Cluster) lostAt(node int) error {
	for _, r := range c.cluster.Node(node).Status(context.Background()) {
		if c.lost.shards[r.Group] {
			return errLost(r.Group)
		}
	}
	return nil
}

func errLost(shard topology.ID) error {
	return fmt.Errorf("most replicas of %v were killed, and have lost its data: for a failure that passes, use Outage", shard)
}

// runs reports whether some node runs.
func (c *Cluster) runs() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.nodes {
		if c.cluster.Node(i) != nil {
			return true
		}
	}
	return false
}

// await waits until all replicas of a node have recovered.
func (c *Cluster) await(t testing.TB, node int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for !c.recovered(ctx, node) {
		if ctx.Err() != nil {
			t.Fatalf("anodetest: node %d has not recovered after %v", node, patience)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func (c *Cluster) recovered(ctx context.Context, node int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cluster.Recovered(ctx, node)
}

func (c *Cluster) checkNode(t testing.TB, node int) {
	t.Helper()
	if node < 0 || node >= c.nodes {
		t.Fatalf("anodetest: there is no node %d: there are nodes 0 to %d", node, c.nodes-1)
	}
}

func (c *Cluster) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cluster.Stop()
}
