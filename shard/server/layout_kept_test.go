package server_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// servedOnce returns a stopped cluster whose shards have served, with the files of a version that
// has no metadata.
func servedOnce(t *testing.T, top topology.Topology) *cluster {
	c := newCluster(t, top, bothKeys)
	for _, n := range top.Nodes {
		c.start(n.Name)
	}
	for _, n := range top.Nodes {
		c.recovered(n.Name)
	}
	for _, n := range top.Nodes {
		c.stop(n.Name)
		if err := os.Remove(filepath.Join(c.dir, n.Name, "directory")); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// reordered returns the topology of a file that lists the nodes in another order.
func reordered(top topology.Topology, order ...int) topology.Topology {
	nodes := top.Nodes
	top.Nodes = nil
	for _, i := range order {
		top.Nodes = append(top.Nodes, nodes[i])
	}
	top.Groups = topology.Place(top.Nodes, len(top.Groups), top.Replicas(0))
	return top
}

// At an upgrade, nodes refuse another order: those that would be other replicas, and those that
// keep their place.
func TestTheOrderOfNodesHasChanged(t *testing.T) {
	t.Parallel()
	for was, c := range map[string]struct {
		before topology.Topology
		order  []int
	}{
		"n0, n1, n2": {layOut(3, 1, 3), []int{2, 1, 0}},
		"n1, n2, n0": {reordered(layOut(3, 2, 3), 1, 2, 0), []int{2, 0, 1}},
	} {
		cluster := servedOnce(t, c.before)
		for _, n := range c.before.Nodes {
			cfg := cluster.config(n.Name)
			cfg.Topology = reordered(c.before, c.order...)
			refused(t, was+" at "+n.Name, cfg, paxos.ErrOtherLayout, "their order", "restore the configuration")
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
	cfg.Topology.Groups = []topology.Shard{{Members: []string{"n1", "n0", "n2"}}}
	refused(t, "another placement", cfg, paxos.ErrOtherLayout, "placement", "their order")

	cfg = c.config("n0")
	cfg.DataDir = filepath.Join(c.dir, "n2")
	refused(t, "the directory of another node", cfg, replica.ErrForeignPromise, "is the data directory of node n2")
}
