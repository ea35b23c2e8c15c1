package server_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// otherLayouts are mistakes in the configuration file of one of three nodes.
var otherLayouts = map[string]func(*topology.Topology){
	"more shards": func(t *topology.Topology) {
		t.Map.Shards = 6
		t.Groups = topology.Place(t.Nodes, 6, 3)
	},
	"members in another order": func(t *topology.Topology) {
		t.Groups = append([]topology.Shard(nil), t.Groups...)
		t.Groups[1] = topology.Shard{Members: []string{"n2", "n1", "n0"}}
	},
	"fewer replicas": func(t *topology.Topology) {
		t.Groups = append([]topology.Shard(nil), t.Groups...)
		t.Groups[3] = topology.Shard{Members: []string{"n2"}}
	},
}

// startAs starts a node with its own layout and log.
func (c *cluster) startAs(name string, t topology.Topology, log *logbook) error {
	cfg := c.config(name)
	cfg.Topology, cfg.Admin.Addr, cfg.Log = t, "127.0.0.1:0", slog.New(slog.NewTextHandler(log, nil))
	n, err := server.Start(context.Background(), cfg)
	if err == nil {
		c.nodes[name] = n
	}
	return err
}

// If two nodes with different layouts cooperated, a key could have two owners. They form no shard
// together. Both log the name of the other one and count its messages. When the file is corrected,
// the cluster forms.
func TestLayoutsThatDisagreeFormNoShard(t *testing.T) {
	t.Parallel()
	for name, change := range otherLayouts {
		t.Run(name, func(t *testing.T) {
			top := layOut(3, 4, 3)
			c, right, wrong := newCluster(t, top, bothKeys), &logbook{}, &logbook{}
			other := top
			change(&other)
			for node, file := range map[string]topology.Topology{"n0": top, "n1": top, "n2": other} {
				log := right
				if node == "n2" {
					log = wrong
				}
				if err := c.startAs(node, file, log); err != nil {
					t.Fatal(err)
				}
			}
			disagreed := paxos.IgnoredOtherLayout
			c.eventually("both sides say with whom they disagree, and count it", func() bool {
				return right.count("member=n2") >= 2 && wrong.count("member=n0") > 0 && wrong.count("member=n1") > 0 &&
					c.status("n0", 0).Ignored[disagreed] > 0 && c.status("n2", 0).Ignored[disagreed] > 0
			})
			var status admin.NodeStatus
			o := &operator{tb: t, base: "http://" + c.nodes["n0"].AdminAddr(), http: http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
			o.read("/status", &status)
			if r := status.Replicas[0]; len(r.OtherLayout) != 1 || r.OtherLayout[0] != "n2" {
				t.Errorf("the status of n0 names %v", r.OtherLayout)
			}
			for g := range top.Groups {
				for node := range c.nodes {
					if other.Replicas(topology.ID(g)) == 3 {
						c.eventually(fmt.Sprintf("shard %d has started on %s, and not formed", g, node), func() bool {
							return c.status(node, topology.ID(g)).Status == paxos.Forming
						})
					}
				}
			}
			c.stop("n2")
			if err := os.RemoveAll(filepath.Join(c.dir, "n2")); err != nil { // it may be another replica than it thought
				t.Fatal(err)
			}
			c.start("n2")
			singleKeys(t, top, c.open())
		})
	}
}

// A node of a running cluster restarts with another layout, on its old disk and on a new one. It
// warns, and takes part with the layout of the cluster.
func TestALayoutIsKept(t *testing.T) {
	top := layOut(3, 4, 3)
	c := startCluster(t, top, bothKeys)
	db := c.open()
	singleKeys(t, top, db)
	other := top
	otherLayouts["more shards"](&other)
	for _, empty := range []bool{false, true} {
		c.recovered("n2")
		if c.stop("n2"); empty {
			c.dir = t.TempDir()
		}
		log := &logbook{}
		if err := c.startAs("n2", other, log); err != nil {
			t.Fatal(err)
		}
		c.eventually("it warns, and has the shards of the cluster", func() bool {
			return log.count("shards is ignored") == 1 && len(c.nodes["n2"].Status(t.Context())) == 4
		})
	}
	c.recovered("n2")
	singleKeys(t, top, db)
}

// Without the file of the metadata, as after an upgrade, the promises check the layout.
func TestAShardOfOneKeepsItsLayout(t *testing.T) {
	top := layOut(1, 1, 1)
	c := servedOnce(t, top)
	other := top
	other.Map.Shards, other.Groups = 2, topology.Place(top.Nodes, 2, 1)
	if err := c.startAs("n0", other, &logbook{}); !errors.Is(err, paxos.ErrOtherLayout) {
		t.Errorf("it starts with another layout: %v", err)
	}
}
