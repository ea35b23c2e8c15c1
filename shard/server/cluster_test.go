package server_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// patience is for what happens within milliseconds on a machine that is not busy with other tests.
const patience = time.Minute

var (
	replicaKey = [wire.KeySize]byte{1, 2, 3}
	clientKey  = [wire.KeySize]byte{4, 5, 6}
	bothKeys   = wire.Keys{Replica: wire.NewKey(replicaKey), Client: wire.NewKey(clientKey)}
)

// patientTiming avoids elections on a machine that is busy with other tests, but still replaces a
// dead leader soon.
func patientTiming() paxos.Timing {
	t := paxos.DefaultTiming()
	t.Election = 800 * wire.Millisecond
	return t
}

// cluster is a set of nodes with promise files, on a loopback address of its own:
//
//	127.x.y.z:12000  base port of n0 127.x.y.z:12100  base port of n1      ...
//	127.x.y.z:12001  shard 0 on n0   127.x.y.z:12101  shard 0 on n1
type cluster struct {
	tb       testing.TB
	topology topology.Topology
	keys     wire.Keys
	timing   paxos.Timing
	// recoverAfter is after how long a transaction counts as abandoned; 0 is the default.
	recoverAfter time.Duration
	dir          string
	nodes        map[string]*server.Node
	// durability is that of nodes that start from now on.
	durability server.Durability
}

// layOut places shards on nodes. Their loopback address is drawn at random, so that clusters of
// other tests and processes do not interfere.
func layOut(nodes, shards, replicas int) topology.Topology {
	host := fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
	t := topology.Topology{Cluster: 1 + rand.Uint64N(1<<60), Map: topology.NewMap(uint32(shards))}
	for i := range nodes {
		t.Nodes = append(t.Nodes, topology.Node{Name: "n" + strconv.Itoa(i), Host: host, Port: uint16(12000 + 100*i)})
	}
	t.Groups = topology.Place(t.Nodes, shards, replicas)
	return t
}

func newCluster(tb testing.TB, t topology.Topology, keys wire.Keys) *cluster {
	c := &cluster{tb: tb, topology: t, keys: keys, timing: patientTiming(), dir: tb.TempDir(),
		nodes: map[string]*server.Node{}}
	tb.Cleanup(func() {
		for name := range c.nodes {
			c.stop(name)
		}
	})
	return c
}

// newCalmCluster returns a cluster for tests in which nothing fails. However busy the machine is,
// it has no elections, and gives no transaction up.
func newCalmCluster(tb testing.TB, t topology.Topology) *cluster {
	c := newCluster(tb, t, bothKeys)
	c.timing.Election, c.recoverAfter = wire.Duration(patience), patience
	return c
}

// startCluster starts all nodes of a new cluster.
func startCluster(tb testing.TB, t topology.Topology, keys wire.Keys) *cluster {
	tb.Helper()
	c := newCluster(tb, t, keys)
	c.startAll()
	return c
}

func (c *cluster) startAll() {
	c.tb.Helper()
	for _, n := range c.topology.Nodes {
		c.start(n.Name)
	}
}

func (c *cluster) config(name string) server.Config {
	return server.Config{
		Topology: c.topology, Name: name, Keys: c.keys, DataDir: filepath.Join(c.dir, name),
		Timing:     c.timing,
		Durability: c.durability, RecoverAfter: c.recoverAfter,
	}
}

func (c *cluster) start(name string) *server.Node {
	c.tb.Helper()
	n, err := server.Start(context.Background(), c.config(name))
	if err != nil {
		c.tb.Fatal(err)
	}
	c.nodes[name] = n
	return n
}

// frameKeys returns the keys of all frames, except for those at base ports.
func (c *cluster) frameKeys() (keys wire.Keys) {
	c.tb.Helper()
	c.eventually("the cluster is founded", func() bool {
		for _, n := range c.nodes {
			number := n.Bootstrap()
			keys = c.keys.Bootstrapped(number)
			return number != 0
		}
		return false
	})
	return keys
}

func (c *cluster) stop(name string) {
	c.nodes[name].Stop()
	delete(c.nodes, name)
}

// kill ends a node as if its process were killed.
func (c *cluster) kill(name string) {
	c.nodes[name].Kill()
	delete(c.nodes, name)
}

func (c *cluster) servers() (out []string) {
	for _, n := range c.topology.Nodes {
		out = append(out, net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port))))
	}
	return out
}

// open returns a client with the cluster's key.
func (c *cluster) open() *client.Client {
	c.tb.Helper()
	cfg := client.Config{Servers: c.servers(), Cluster: c.topology.Cluster}
	if !c.keys.Open() {
		cfg.Key = clientKey[:]
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	db, err := client.Open(ctx, cfg)
	if err != nil {
		c.tb.Fatal(err)
	}
	c.tb.Cleanup(func() { db.Close() })
	return db
}

// status returns the state of one replica.
func (c *cluster) status(name string, g topology.ID) server.ReplicaState {
	c.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, s := range c.nodes[name].Status(ctx) {
		if s.Group == g {
			return s
		}
	}
	c.tb.Fatalf("node %s has no replica of shard %d", name, g)
	return server.ReplicaState{}
}

// leader waits for the node whose replica serves a shard.
func (c *cluster) leader(g topology.ID) string {
	c.tb.Helper()
	var name string
	c.eventually(fmt.Sprintf("shard %d has a leader that serves", g), func() bool {
		for _, member := range c.topology.Groups[g].Members {
			if c.nodes[member] == nil {
				continue
			}
			if s := c.status(member, g); s.Role.Serving && s.Level >= feature.Oldest {
				name = member
				return true
			}
		}
		return false
	})
	return name
}

// recovered waits until a node takes part in all its shards.
func (c *cluster) recovered(name string) {
	c.tb.Helper()
	c.eventually(name+" takes part in all its groups", func() bool {
		for _, r := range c.topology.ReplicasOn(name) {
			if s := c.status(name, r.Group); !s.Normal() {
				return false
			}
		}
		return true
	})
}

func (c *cluster) eventually(what string, ok func() bool) {
	c.tb.Helper()
	for deadline := time.Now().Add(patience); !ok(); {
		if time.Now().After(deadline) {
			c.tb.Fatalf("not within %v: %s", patience, what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// keyIn finds a key that a shard owns.
func keyIn(t topology.Topology, g topology.ID, prefix string) string {
	for i := 0; ; i++ {
		if key := prefix + strconv.Itoa(i); t.Map.Of([]byte(key)) == g {
			return key
		}
	}
}

func within(tb testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	tb.Cleanup(cancel)
	return ctx
}
