package local

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mrand "math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// Config configures a cluster.
type Config struct {
	// Nodes is the number of nodes. Each shard is on three of them, or on all if there are fewer.
	Nodes, Shards int
	// Host and Port are the address of the first node. The other nodes use the ports above. Port 0
	// means any free ports, and an empty Host means any address of the loopback.
	Host string
	Port int
	// HostOf, if set, gives each node a host of its own.
	HostOf func(node int) string
	// Clock, if set, gives each node clocks of its own.
	Clock func(node int) replica.Clock
	// Loses and Cuts, if set, are passed to [server.Config] for all nodes.
	Loses func(wire.Kind) bool
	Cuts  func(wire.ShardID, wire.Addr) bool
	// Durability says what the data survives. With Async and Sync it is in a temporary directory
	// until the cluster stops.
	Durability server.Durability
	// FastCommits: leaders reply early, see [server.Config].
	FastCommits bool
	// Offload says whether the nodes use offloads.
	Offload offload.Mode
	// Admin returns the admin address of a node, by its index; nil means that there is none.
	Admin func(node int) string
	// Sockets is a directory for the sockets at which nodes with an admin address take commands.
	// Without it they take none.
	Sockets string
	// Keys are the keys of the cluster. If they are zero, random keys are used, unless Open is set.
	Keys Keys
	Open bool
	// Encryption is the mode of all nodes. It needs keys.
	Encryption wire.Encryption
	// Log is the logger of the nodes; nil discards their messages.
	Log *slog.Logger
	// MaxShards is how many shards the nodes leave ports for, removed ones included, if that is
	// more than Shards. See [Cluster.Rebalance].
	MaxShards int
	// FeatureLevel, unless 0, is the highest one that the nodes allow, as during an upgrade.
	FeatureLevel wire.Level
}

// Keys are the two keys of a cluster, as bytes.
type Keys struct{ Replica, Client [wire.KeySize]byte }

// Cluster is a set of nodes in this process. Their promises are in memory, and outlive a node that
// is killed, as on a disk. Only one goroutine may use a cluster.
type Cluster struct {
	// Topology has the shards and members of the bootstrap, and all nodes.
	Topology topology.Topology

	cfg Config
	// bootstrap is the bootstrap number. All disks begin with it, so the nodes need not agree on
	// one.
	bootstrap uint64
	disks     []*disk        // by node
	nodes     []*server.Node // nil while killed
	// dir has a directory for each node. It is empty if the data is only in memory.
	dir string
}

const (
	// firstPort and lastPort are above the ports of services and below those that systems give to
	// clients.
	firstPort = 20000
	lastPort  = 32000
	// portTries bounds the search for free ports.
	portTries = 50
)

// Start starts a cluster. It does not wait until all shards have a leader, because clients do.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Host == "" {
		cfg.Host = loopback()
	}
	if !cfg.Open && cfg.Keys == (Keys{}) {
		_, _ = rand.Read(cfg.Keys.Replica[:]) // it never fails
		_, _ = rand.Read(cfg.Keys.Client[:])
	}
	for try := 0; ; try++ {
		c := &Cluster{cfg: cfg, Topology: cfg.layOut(), bootstrap: mrand.Uint64() | 1}
		err := c.start(ctx)
		if err == nil {
			return c, nil
		}
		c.Stop()
		if cfg.Port != 0 || !errors.Is(err, syscall.EADDRINUSE) || try == portTries {
			return nil, err
		}
	}
}

// loopback returns an address of this host that hardly any other program uses. So the ports of a
// node are still free when it is restarted.
func loopback() string {
	if runtime.GOOS != "linux" {
		return "127.0.0.1" // the only one
	}
	return fmt.Sprintf("127.%d.%d.%d", 1+mrand.IntN(254), mrand.IntN(256), 1+mrand.IntN(254))
}

// Ports returns the number of consecutive ports that the cluster uses.
func (cfg *Config) Ports() int { return cfg.Nodes * cfg.nodePorts() }

func (cfg *Config) nodePorts() int { return max(cfg.Shards, cfg.MaxShards) + 1 }

// node returns the node with an index, given the port of the first.
func (cfg *Config) node(port, i int) topology.Node {
	n := topology.Node{Name: "node" + strconv.Itoa(i+1), Host: cfg.Host, Port: uint16(port + i*cfg.nodePorts())}
	if cfg.HostOf != nil {
		n.Host = cfg.HostOf(i)
	}
	return n
}

// layOut places every shard on three nodes, or on all if there are fewer.
func (cfg *Config) layOut() topology.Topology {
	t := topology.Topology{Cluster: 1, Map: topology.NewMap(uint32(cfg.Shards))}
	port := cfg.Port
	if port == 0 {
		port = firstPort + mrand.IntN(max(1, lastPort-firstPort-cfg.Ports()))
	}
	for i := range cfg.Nodes {
		t.Nodes = append(t.Nodes, cfg.node(port, i))
	}
	t.Groups = topology.Place(t.Nodes, cfg.Shards, min(cfg.Nodes, 3))
	return t
}

func (c *Cluster) start(ctx context.Context) (err error) {
	c.nodes = make([]*server.Node, len(c.Topology.Nodes))
	if c.cfg.Durability != server.Memory {
		if c.dir, err = os.MkdirTemp("", "anode-"); err != nil {
			return err
		}
	}
	for i := range c.nodes {
		c.disks = append(c.disks, bootstrapNodeDisk(&c.Topology, c.Topology.Nodes[i].Name, c.bootstrap))
		if err := c.StartNode(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// StartNode starts a node that was killed.
func (c *Cluster) StartNode(ctx context.Context, i int) error {
	cfg := server.Config{Topology: c.Topology, Name: c.Topology.Nodes[i].Name, Disks: c.disks[i].promise, MetadataFile: &c.disks[i].metadata, Offload: c.cfg.Offload,
		Durability: c.cfg.Durability, FastCommits: c.cfg.FastCommits, Encryption: c.cfg.Encryption, FeatureLevel: c.cfg.FeatureLevel,
		Keys: c.keys(), Loses: c.cfg.Loses, Cuts: c.cfg.Cuts, MemoryLimit: server.ProcessMemory() / int64(len(c.Topology.Nodes))}
	if cfg.Topology.Nodes = c.Topology.Nodes[:c.cfg.Nodes]; i >= c.cfg.Nodes {
		cfg.Topology, cfg.Address, cfg.Join = topology.Topology{}, c.Servers()[i], c.Servers()[:i]
	}
	if c.dir != "" {
		cfg.DataDir = filepath.Join(c.dir, cfg.Name)
		if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
			return err
		}
	}
	if c.cfg.Clock != nil {
		cfg.Clock = c.cfg.Clock(i)
	}
	if c.cfg.Admin != nil {
		cfg.Admin.Addr = c.cfg.Admin(i)
	}
	if c.cfg.Sockets != "" {
		cfg.Admin.Socket = filepath.Join(c.cfg.Sockets, cfg.Name, adminsock.Name)
		if err := os.MkdirAll(filepath.Dir(cfg.Admin.Socket), 0o700); err != nil {
			return err
		}
	}
	cfg.Log = c.cfg.Log.With("node", cfg.Name)
	n, err := server.Start(ctx, cfg)
	if err != nil {
		return err
	}
	c.nodes[i] = n
	return nil
}

// SetEncryption sets the mode of the nodes that start from now on.
func (c *Cluster) SetEncryption(mode wire.Encryption) { c.cfg.Encryption = mode }

func (c *Cluster) keys() wire.Keys {
	if c.cfg.Open {
		return wire.Keys{}
	}
	return wire.Keys{Replica: wire.NewKey(c.cfg.Keys.Replica), Client: wire.NewKey(c.cfg.Keys.Client)}
}

// Kill ends a node as if its process were killed. With Durability Memory the node loses its data.
func (c *Cluster) Kill(i int) {
	if c.nodes[i] != nil {
		c.nodes[i].Kill()
		c.nodes[i] = nil
	}
}

// LoseData deletes the journals of a node that was killed.
func (c *Cluster) LoseData(i int) (err error) {
	if c.dir == "" {
		return nil
	}
	for _, dir := range opendir.Glob(filepath.Join(c.dir, c.Topology.Nodes[i].Name), "journal-*") {
		err = errors.Join(err, journal.Remove(dir))
	}
	return err
}

// KillAll kills all nodes at the same time.
func (c *Cluster) KillAll() {
	var wg sync.WaitGroup
	for i := range c.nodes {
		wg.Go(func() { c.Kill(i) })
	}
	wg.Wait()
}

// Stop ends all nodes and deletes their data.
func (c *Cluster) Stop() {
	c.KillAll()
	if c.dir == "" {
		return
	}
	for i := range c.Topology.Nodes {
		_ = c.LoseData(i) // what is left is in temporary directories
	}
	_ = os.RemoveAll(c.dir)
}

// Offload says in a few words whether the nodes have offloads, when that is known. It is the same
// on all nodes, because they are in one process.
func (c *Cluster) Offload(ctx context.Context) string {
	for _, n := range c.nodes {
		if n != nil {
			s := n.AwaitOffload(ctx)
			switch {
			case s.Mode == offload.Off:
				return "off"
			case s.AttachMode != "" || !s.Settled:
				return s.String()
			case os.Geteuid() != 0:
				return "off, because they need root or capabilities; see 'anode doctor'"
			}
			return "off; 'anode doctor' says why"
		}
	}
	return "no node runs"
}

// Node returns a node, or nil if it does not run.
func (c *Cluster) Node(i int) *server.Node { return c.nodes[i] }

// Servers returns the address of each node. A client needs only one of them.
func (c *Cluster) Servers() []string {
	var out []string
	for _, n := range c.Topology.Nodes {
		out = append(out, net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port))))
	}
	return out
}

// ClientKey returns the key for clients, or nil if the cluster has none.
func (c *Cluster) ClientKey() []byte {
	if c.cfg.Open {
		return nil
	}
	return append([]byte(nil), c.cfg.Keys.Client[:]...)
}

// replicas returns the states of the replicas of all nodes that run.
func (c *Cluster) replicas(ctx context.Context) (all []server.ReplicaState) {
	for _, n := range c.nodes {
		if n != nil {
			all = append(all, n.Status(ctx)...)
		}
	}
	return all
}

// Views returns the sum of the views of all shards. Each change of a leader increases it. The views
// of a shard count from its last change of members.
func (c *Cluster) Views(ctx context.Context) (sum uint64) {
	highest := map[topology.ID]wire.View{}
	for _, s := range c.replicas(ctx) {
		highest[s.Group] = max(highest[s.Group], s.LastNormal)
	}
	for _, v := range highest {
		sum += uint64(v - v.Epoch().First())
	}
	return sum
}

// Recovered reports whether a node runs and takes part in all its shards.
func (c *Cluster) Recovered(ctx context.Context, i int) bool {
	n := c.nodes[i]
	return n != nil && !slices.ContainsFunc(n.Status(ctx), func(s server.ReplicaState) bool { return !s.Normal() })
}

// Serves reports whether each shard has a leader that executes requests.
func (c *Cluster) Serves(ctx context.Context) bool {
	serving := map[topology.ID]bool{}
	for _, s := range c.replicas(ctx) {
		if s.Role.Serving {
			serving[s.Group] = true
		}
	}
	for _, n := range c.nodes {
		if n != nil && slices.ContainsFunc(n.Shards(), func(id topology.ID) bool { return !serving[id] }) {
			return false
		}
	}
	return len(serving) > 0
}
