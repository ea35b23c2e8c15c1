package server_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// A machine is replaced at another address, but not while it runs. Its data directory comes back
// only when the operator says so.
func TestSlowAMachineIsReplacedAtAnotherAddress(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 3, 1, server.Sync)
	e.recovered("n2")
	successor := e.config("n2")
	successor.Topology, successor.DataDir, successor.Address, successor.Join = topology.Topology{}, t.TempDir(), e.address("n7"), []string{e.address("n0")}
	refused(t, "the holder runs", successor, nil, "a node with this name runs at")
	e.stop("n2")
	var err error
	e.nodes["n2"], err = server.Start(within(t, patience), successor)
	e.must(err)
	e.recovered("n2")
	e.stop("n2")
	if err := e.start("n2").Wait(); err == nil || !strings.Contains(err.Error(), "--reclaim") {
		t.Fatalf("the replaced node ends with %v", err)
	}
	e.adapt = func(cfg *server.Config) { cfg.Reclaim = true }
	e.run("n2")
	e.eventually("the others know the old address again", func() bool {
		state, err := remote.Cluster{Servers: []string{e.address("n0")}, Keys: e.keys}.Read(within(t, patience))
		entry, _ := state.Metadata.Node("n2")
		return err == nil && entry.Port == 12200
	})
}

// All nodes restart at other addresses. They are told only one of them, or their names follow late.
func TestSlowAllAddressesChangeAtOnce(t *testing.T) {
	t.Parallel()
	for _, named := range []bool{false, true} {
		e := newElastic(t, 3, 1, server.Sync)
		old, next := netip.MustParseAddr(e.topology.Nodes[0].Host), netip.MustParseAddr(layOut(1, 1, 1).Nodes[0].Host)
		var moved, published atomic.Bool
		e.adapt = func(cfg *server.Config) {
			own, _ := cfg.Topology.Node(cfg.Name)
			if !named && moved.Load() {
				cfg.Topology, cfg.Address, cfg.Join = topology.Topology{}, fmt.Sprint(next, ":", own.Port), []string{fmt.Sprint(next, ":12000")}
			} else if named {
				cfg.Topology.Nodes = slices.Clone(cfg.Topology.Nodes)
				for i := range cfg.Topology.Nodes {
					cfg.Topology.Nodes[i].Host = fmt.Sprint("host-n", i)
				}
				cfg.LookUp = func(_ context.Context, host string) (netip.Addr, error) {
					if published.Load() || moved.Load() && host == "host-"+own.Name {
						return next, nil
					}
					return old, nil
				}
			}
		}
		e.run(e.namesBut()...)
		e.each(e.namesBut(), e.recovered)
		e.each(e.namesBut(), e.stop)
		moved.Store(true)
		e.run("n2", "n1", "n0")
		published.Store(true)
		began := time.Now()
		e.each(e.namesBut(), e.recovered)
		t.Logf("names %v: all take part after %v", named, time.Since(began))
	}
}

// The first node lists only itself, and loses its disk after the cluster has grown.
func TestSlowAnEmptyFirstNodeBootstrapsNoSecondCluster(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 1, 1, server.Sync)
	e.run("n1")
	number := e.nodes["n0"].Bootstrap()
	e.awaitSaved("n0", "n1")
	restart := func(wait time.Duration) {
		e.stop("n0")
		e.must(os.RemoveAll(filepath.Join(e.dir, "n0")))
		e.adapt = func(cfg *server.Config) { cfg.BootstrapWait = wait }
		e.run("n0")
	}
	e.stop("n0")
	e.adapt = func(cfg *server.Config) { cfg.Zone = "a" }
	e.run("n0")
	e.stop("n0")
	e.adapt = func(cfg *server.Config) { cfg.Topology, cfg.Address = topology.Topology{}, e.address("n0") } // as without a file
	e.run("n0")
	d := e.entries()
	if entry, _ := d.Node("n0"); !entry.Bootstraps || entry.Zone != "a" {
		t.Errorf("after a restart without settings, the fact about n0 is %+v", entry)
	}
	if restart(patience / 2); e.nodes["n0"].Bootstrap() != number {
		t.Fatal("n0 has founded another cluster")
	}
	e.stop("n1")
	restart(0)
	e.run("n1")
	e.eventually("n0 says what has happened", func() bool {
		return slices.ContainsFunc(e.problemsOf("n0", admin.CauseOtherBootstrap), func(p admin.Problem) bool { return strings.Contains(p.Text, "--join") })
	})
}

// awaitSaved waits until a node has another one on its disk.
func (e *elastic) awaitSaved(name, other string) {
	e.tb.Helper()
	e.eventually(name+" knows "+other, func() bool {
		saved, _ := os.ReadFile(filepath.Join(e.dir, name, metadata.FileName))
		file, _ := metadata.Decode(saved) // it is empty after an error
		_, found := file.Metadata.Node(other)
		return found
	})
}

// publishRemoval tells n0 that a node is removed. It waits for the entry about that node, which the
// others save before they answer with it.
func (e *elastic) publishRemoval(name string) {
	e.tb.Helper()
	var d metadata.Metadata
	var entry metadata.Node
	e.eventually(name+" has its name", func() (found bool) {
		d = e.entries()
		entry, found = d.Node(name)
		return found
	})
	d.AddNode(entry.Removal())
	_, err := remote.Cluster{Servers: []string{e.address("n0")}, Keys: e.keys}.Publish(within(e.tb, patience), &d)
	e.must(err)
}

// A removed node ends, and does not start again. Its name is free for an empty data directory.
func TestSlowARemovedNodeEnds(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 1, 1, server.Sync)
	e.run("n1")
	e.publishRemoval("n1")
	ended := make(chan error, 1)
	go func(n *server.Node) { ended <- n.Wait() }(e.nodes["n1"])
	e.eventually("n1 ends", func() bool { return len(ended) > 0 })
	e.must(<-ended)
	e.stop("n1")
	cfg := e.config("n1")
	cfg.Topology = topology.Topology{}
	refused(t, "a restart", cfg, nil, "was removed", "--join")
	e.emptyDir("n1")
	e.run("n1")
}

// A node is removed while it is down, and returns when the others have new addresses.
func TestSlowARemovedNodeEndsAfterTheOthersHaveMoved(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 1, 1, server.Sync)
	e.run("n1")
	e.awaitSaved("n0", "n1")
	e.stop("n1")
	e.publishRemoval("n1")
	e.stop("n0")
	e.adapt = func(cfg *server.Config) { cfg.Topology, cfg.Address = topology.Topology{}, e.address("n7") }
	e.run("n0")
	cfg := e.config("n1")
	cfg.Topology, cfg.Join = topology.Topology{}, []string{e.address("n7")}
	ended := make(chan error, 1)
	if n, err := server.Start(within(t, patience), cfg); err != nil {
		ended <- err
	} else {
		e.nodes["n1"] = n
		go func() { ended <- n.Wait() }()
	}
	e.eventually("n1 ends", func() bool { return len(ended) > 0 })
	if err := <-ended; err != nil && !strings.Contains(err.Error(), "was removed") {
		t.Error(err)
	}
}
