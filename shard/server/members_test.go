package server_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// elastic is a cluster whose members change. Its nodes are n0, n1 and so on. Those that the
// topology lacks join.
type elastic struct {
	*cluster
	log logbook // of all nodes
	// adapt, if set, changes the configuration of a node that starts.
	adapt func(*server.Config)
}

// newElastic returns a cluster in which each node of the bootstrap has all shards.
func newElastic(t *testing.T, nodes, shards int, durability server.Durability) *elastic {
	e := &elastic{cluster: newCluster(t, layOut(nodes, shards, nodes), bothKeys)}
	e.durability = durability
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(e.log.text())
		}
	})
	return e
}

// startElastic bootstraps such a cluster.
func startElastic(t *testing.T, nodes, shards int, durability server.Durability) *elastic {
	e := newElastic(t, nodes, shards, durability)
	for _, n := range e.topology.Nodes {
		e.run(n.Name)
	}
	e.awaitLevel()
	return e
}

func (e *elastic) awaitLevel() {
	for g := range e.topology.Groups {
		e.eventually("a new shard has raised its feature level, which takes all members", func() bool {
			return e.status(e.leader(topology.ID(g)), topology.ID(g)).Level == feature.Newest
		})
	}
}

// address returns the base port of a node.
func (e *elastic) address(name string) string {
	number, _ := strconv.Atoi(name[1:])
	return net.JoinHostPort(e.topology.Nodes[0].Host, strconv.Itoa(12000+100*number))
}

// running returns the base ports of the nodes that run.
func (e *elastic) running() (servers []string) {
	for name := range e.nodes {
		servers = append(servers, e.address(name))
	}
	return servers
}

// run starts nodes, for the first time or again.
func (e *elastic) run(names ...string) {
	e.tb.Helper()
	for _, name := range names {
		cfg := e.config(name)
		cfg.Log = slog.New(slog.NewTextHandler(&e.log, nil)).With("node", name)
		if _, bootstrapNode := e.topology.Node(name); !bootstrapNode {
			cfg.Topology, cfg.Address, cfg.Join = topology.Topology{}, e.address(name), e.running()
		}
		if e.adapt != nil {
			e.adapt(&cfg)
		}
		n, err := server.Start(within(e.tb, patience), cfg)
		if err != nil {
			e.tb.Fatal(err)
		}
		e.nodes[name] = n
	}
}

// entries returns the metadata.
func (e *elastic) entries() metadata.Metadata {
	e.tb.Helper()
	state, err := remote.Cluster{Servers: e.running(), Keys: e.keys}.Read(within(e.tb, patience))
	if err != nil {
		e.tb.Fatal(err)
	}
	return state.Metadata
}

// plan wants the same members for all shards. Without names it cancels the last plan.
func (e *elastic) plan(names ...string) {
	e.tb.Helper()
	d := e.entries()
	d.AddPlan(metadata.Plan{Counter: d.Plan.Counter + 1, ID: 1, Members: slices.Repeat([][]string{names}, len(d.Shards))})
	if _, err := (remote.Cluster{Servers: e.running(), Keys: e.keys}).Publish(within(e.tb, patience), &d); err != nil {
		e.tb.Fatal(err)
	}
}

// settled waits until the nodes with these names, and no others, have all shards. Nothing is left
// of the replicas of the other nodes that run.
func (e *elastic) settled(names ...string) {
	e.tb.Helper()
	for name, n := range e.nodes {
		if !slices.Contains(names, name) {
			e.eventually(name+" has deleted its replicas", func() bool { return len(e.stored(name)) == 0 })
			continue
		}
		e.eventually(name+" takes part in all shards", func() bool {
			all := n.Status(within(e.tb, patience))
			return len(all) == len(e.topology.Groups) && !slices.ContainsFunc(all, func(s server.ReplicaState) bool { return !s.Normal() })
		})
	}
	e.eventually(fmt.Sprint("the published members are ", names), func() bool {
		return !slices.ContainsFunc(e.entries().Shards, func(s metadata.Shard) bool { return !metadata.SameMembers(s.Members, names) })
	})
}

// change plans members, and waits until all shards have them.
func (e *elastic) change(names ...string) {
	e.tb.Helper()
	e.plan(names...)
	e.settled(names...)
}

// stored returns the promises, journals and rings of a node.
func (e *elastic) stored(name string) (paths []string) {
	for _, pattern := range []string{
		filepath.Join(e.dir, name, "promise-*"), filepath.Join(e.dir, name, "journal-*"),
		filepath.Join(server.RingDir, fmt.Sprintf("anode-%x-%s-*", e.nodes[name].Bootstrap(), name)),
	} {
		found, _ := filepath.Glob(pattern)
		paths = append(paths, found...)
	}
	return paths
}

// wipe stops a node, and deletes its data directory.
func (e *elastic) wipe(name string) {
	e.stop(name)
	if err := os.RemoveAll(filepath.Join(e.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		e.tb.Fatal(err)
	}
}

// learners returns the learners of a node.
func (e *elastic) learners(name string) []admin.LearnerStatus {
	return e.nodes[name].Describe(within(e.tb, patience)).Learners
}

// awaitLearners waits until a node has copied all shards.
func (e *elastic) awaitLearners(name string) {
	e.tb.Helper()
	e.eventually(name+" has copied all shards", func() bool {
		all := e.learners(name)
		return len(all) == len(e.topology.Groups) && !slices.ContainsFunc(all, func(l admin.LearnerStatus) bool { return !l.Ready })
	})
}

// write keeps writing to all shards. The result ends that, and checks that no write has failed and
// that all are there.
func (e *elastic) write() (check func()) {
	db := e.open()
	ctx, stop := context.WithCancel(context.Background())
	written := make([]int, len(e.topology.Groups))
	key := func(g, i int) string {
		return fmt.Sprintf("%s%d", tagIn(e.topology, topology.ID(g)), i)
	}
	var wg sync.WaitGroup
	for g := range written {
		wg.Go(func() {
			for first := true; first || ctx.Err() == nil; first = false {
				one, cancel := context.WithTimeout(context.Background(), patience)
				err := db.Put(one, key(g, written[g]), []byte("value"))
				if cancel(); err != nil {
					e.tb.Errorf("write %d to shard %d: %v", written[g], g, err)
					return
				}
				written[g]++
			}
		})
	}
	end := func() { stop(); wg.Wait() }
	e.tb.Cleanup(end)
	return func() {
		e.tb.Helper()
		end()
		for g, want := range written {
			if got, err := db.Count(within(e.tb, patience), tagIn(e.topology, topology.ID(g))); err != nil || int(got) != want {
				e.tb.Errorf("shard %d has %d of %d keys: %v", g, got, want, err)
			}
		}
	}
}

// tagIn finds a hash tag that a shard owns.
func tagIn(t topology.Topology, g topology.ID) string {
	for i := 0; ; i++ {
		if tag := fmt.Sprintf("{%d}", i); t.Map.Of([]byte(tag)) == g {
			return tag
		}
	}
}

func TestOneNodeGrowsIntoThreeAndIsReplaced(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 1, 2, server.Async)
	check := e.write()
	const limit = 256 << 20
	e.run("n1", "n2")
	e.adapt = func(c *server.Config) { c.MemoryLimit = limit }
	e.run("n3")
	e.change("n0", "n1", "n2")
	e.change("n1", "n2", "n3")
	memory := func(name string) admin.MemoryStatus { return e.nodes[name].Describe(within(t, patience)).Memory }
	e.eventually("the memory is divided anew", func() bool {
		return memory("n0").Limit == memory("n1").Limit && memory("n1").Limit == memory("n2").Limit &&
			memory("n3").DataLimit == server.DataLimit(limit, 2) &&
			slices.Equal(e.nodes["n3"].HistoryLimits(within(t, patience)), []int64{limit / 32, limit / 32})
	})
	e.eventually("a node without replicas is ready", func() bool { return e.nodes["n0"].Describe(within(t, patience)).Normal })
	if taken := memory("n0").Data; taken != 0 {
		t.Errorf("a node without replicas counts %d bytes of data", taken)
	}
	e.stop("n0")
	check()
	if epoch := e.entries().Shards[0].Epoch; epoch != wire.Epoch(2) {
		t.Errorf("two changes end in epoch %d", epoch)
	}
}
