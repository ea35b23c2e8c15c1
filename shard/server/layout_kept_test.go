package server_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/replica"
)

// servedOnce returns a stopped cluster whose shards have served.
func servedOnce(t *testing.T, top shard.Topology) *cluster {
	c := newCluster(t, top, bothKeys)
	for _, n := range top.Nodes {
		c.start(n.Name)
	}
	for _, n := range top.Nodes {
		c.recovered(n.Name)
	}
	for _, n := range top.Nodes {
		c.stop(n.Name)
	}
	return c
}

// reordered returns the topology of a file that lists the nodes in another order.
func reordered(top shard.Topology, order ...int) shard.Topology {
	nodes := top.Nodes
	top.Nodes = nil
	for _, i := range order {
		top.Nodes = append(top.Nodes, nodes[i])
	}
	top.Groups = shard.Place(top.Nodes, len(top.Groups), top.Replicas(0))
	return top
}

// Each node says that the order has changed, and what it was: those that would be other replicas,
// those that keep their place, and those that would get only shards that are new to them.
func TestTheOrderOfNodesHasChanged(t *testing.T) {
	t.Parallel()
	for was, c := range map[string]struct {
		before shard.Topology
		order  []int
	}{
		"n0, n1, n2":             {layOut(3, 1, 3), []int{2, 1, 0}},
		"n1, n2, n0":             {reordered(layOut(3, 2, 3), 1, 2, 0), []int{2, 0, 1}},
		"n0, n1, n2, n3, n4, n5": {layOut(6, 2, 3), []int{5, 4, 3, 2, 1, 0}},
	} {
		cluster := servedOnce(t, c.before)
		for _, n := range c.before.Nodes {
			cfg := cluster.config(n.Name)
			cfg.Topology = reordered(c.before, c.order...)
			refused(t, was+" at "+n.Name, cfg, paxos.ErrOtherLayout, "the order of nodes has changed", "with the order "+was+";")
		}
		for _, n := range c.before.Nodes { // the refusals have changed nothing
			cluster.start(n.Name)
		}
	}
}

// Other changes also make a promise that of another replica. The error names the true cause.
func TestOtherCausesOfAForeignPromise(t *testing.T) {
	t.Parallel()
	top := layOut(3, 1, 3)
	c := servedOnce(t, top)

	cfg := c.config("n0")
	cfg.Topology.Groups = []shard.Group{{Members: []string{"n1", "n0", "n2"}}}
	refused(t, "another placement", cfg, paxos.ErrOtherLayout, "placement", "their order")

	cfg = c.config("n2")
	cfg.Topology.Nodes = slices.Insert(slices.Clone(top.Nodes), 0, shard.Node{Name: "new", Host: top.Nodes[0].Host, Port: 11000})
	cfg.Topology.Groups = shard.Place(cfg.Topology.Nodes, 1, 3)
	refused(t, "a new node takes its shard", cfg, paxos.ErrOtherLayout, "nodes", "restore the configuration")

	cfg = c.config("n0")
	cfg.DataDir = filepath.Join(c.dir, "n2")
	refused(t, "the directory of another node", cfg, replica.ErrForeignPromise, "is the data directory of node n2")
}
