package server_test

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

func (c *cluster) awaitBootstrap() {
	c.eventually("all running nodes have a founding number", func() bool {
		for _, n := range c.nodes {
			if n.Bootstrap() == 0 {
				return false
			}
		}
		return true
	})
}

// A new disk has a blank promise with the bootstrap number. That does not make it a bootstrap node,
// even if the loss of another shard on it was accepted.
func TestSlowALostShardStaysLostWithoutTheDirectoryFile(t *testing.T) {
	t.Parallel()
	for _, shards := range []int{2, 4} {
		c := newBriskCluster(t, layOut(2, shards, 1), bothKeys, server.Sync)
		c.startAll()
		member := c.topology.Groups[0].Members[0]
		c.must(c.open().Put(within(t, patience), keyIn(c.topology, 0, "k"), nil))
		c.stop(member)
		c.emptyDir(member)
		c.start(member)
		c.awaitDataLoss()
		for g := topology.ID(1); int(g) < shards; g++ {
			if c.topology.Groups[g].Members[0] == member {
				c.eventually("the loss is accepted", func() bool {
					_, err := c.nodes[member].AcceptLoss(within(t, patience), g, nil)
					return err == nil
				})
				c.leader(g)
			}
		}
		c.each(c.namesBut(), c.stop)
		c.forgetMetadata(member)
		c.start(member)
		c.awaitDataLoss()
	}
}

// Only n0, with a directory of an earlier cluster, runs when the empty n2 starts.
func TestSlowAnEmptyNodeWaitsForALateOne(t *testing.T) {
	t.Parallel()
	c := newBriskCluster(t, layOut(3, 1, 3), bothKeys, server.Memory)
	c.startAll()
	c.awaitBootstrap()
	c.beginAgain(3, 1)
	c.awaitBootstrap()
	c.each(c.namesBut(), c.recovered)
	good := c.nodes["n1"].Bootstrap()
	c.each([]string{"n1", "n2"}, c.stop)
	c.putBack("n0")
	c.emptyDir("n2")
	c.start("n2")
	says := func(text string) {
		c.eventually("n2 says: "+text, func() bool {
			if c.nodes["n2"].Bootstrap() != 0 {
				t.Fatal("n2 has joined n0")
			}
			return slices.ContainsFunc(c.problemsOf("n2", admin.CauseBootstrap), func(p admin.Problem) bool { return strings.Contains(p.Text, text) })
		})
	}
	time.Sleep(1500 * time.Millisecond)
	says("too few nodes")
	c.start("n1")
	says("n0 against n1")
	c.stop("n0") // and stays down
	if c.awaitBootstrap(); c.nodes["n2"].Bootstrap() != good {
		t.Error("n2 has not joined n1")
	}
}

// The only node with a replica comes back with a directory of an earlier cluster.
func TestSlowOneStaleNodeMisleadsNoClient(t *testing.T) {
	t.Parallel()
	c := newBriskCluster(t, layOut(3, 1, 1), wire.Keys{}, server.Memory)
	member := c.topology.Groups[0].Members[0]
	c.startAll()
	c.awaitBootstrap()
	c.each(c.namesBut(), c.stop)
	c.each(c.namesBut(), func(name string) { c.moveDir(name, name+".old") })
	c.startAll()
	c.awaitBootstrap()
	db := c.open()
	c.each(c.namesBut(member), c.stop)
	began := time.Now()
	c.putBack(member)
	if stale, err := client.Open(within(t, time.Second), client.Config{Servers: c.servers()}); err == nil {
		if stale.Close(); time.Since(began) < 2*time.Second {
			t.Error("a node has told its number before it could hear the others")
		}
	}
	c.open() // the others may be down for long
	if err := db.Ping(within(t, 5*time.Second)); err == nil || errors.Is(err, client.ErrRefounded) {
		t.Errorf("ping: %v", err)
	}
}

// The new cluster keeps the address of one node, or none but that of a configured server.
func TestSlowClientsFindASuccessorAtOtherAddresses(t *testing.T) {
	t.Parallel()
	for _, kept := range []bool{true, false} {
		t.Run(fmt.Sprint(kept), func(t *testing.T) {
			t.Parallel()
			c := newBriskCluster(t, layOut(3, 1, 3), bothKeys, server.Memory)
			c.startAll()
			servers, next := c.servers(), slices.Clone(c.topology.Nodes)
			for i := range next {
				if i > 0 || !kept {
					next[i].Port += 1000
				}
			}
			servers = append(servers, fmt.Sprintf("%s:%d", next[0].Host, next[0].Port))
			db, err := client.Open(within(t, patience), client.Config{Servers: servers, Key: clientKey[:]})
			c.must(err)
			defer db.Close()
			c.topology.Nodes = next
			c.beginAgain(3, 1)
			if err := db.Ping(within(t, patience)); !errors.Is(err, client.ErrRefounded) {
				t.Fatalf("ping: %v", err)
			}
			db, err = db.Reopen(within(t, patience))
			c.must(err)
			db.Close()
		})
	}
}

// Pings do not shorten the time for which only another cluster must answer.
func TestSlowPingsDoNotHurryTheEndOfAClient(t *testing.T) {
	t.Parallel()
	c := newBriskCluster(t, layOut(3, 1, 3), wire.Keys{}, server.Memory)
	c.startAll()
	db, began := c.open(), time.Now()
	c.beginAgain(1, 1)
	c.eventually("the client ends", func() bool { return errors.Is(db.Ping(within(t, 10*time.Millisecond)), client.ErrRefounded) })
	if took := time.Since(began); took < 3*time.Second {
		t.Errorf("it has ended after %v", took)
	}
}

// n0 has a promise of a version without bootstrap numbers, and n1 has none.
func TestSlowTheLogDoesNotCallAnOldClusterNew(t *testing.T) {
	t.Parallel()
	c, log := newBriskCluster(t, layOut(2, 1, 1), bothKeys, server.Memory), &logLines{}
	c.startAll()
	c.each(c.namesBut(), c.recovered)
	c.each(c.namesBut(), c.stop)
	c.emptyDir("n1")
	c.forgetMetadata("n0")
	c.forgetBootstrap("n0")
	for _, name := range c.namesBut() {
		cfg := c.config(name)
		cfg.Log = slog.New(slog.NewTextHandler(log, nil))
		var err error
		c.nodes[name], err = server.Start(t.Context(), cfg)
		c.must(err)
	}
	c.eventually("both nodes log the number", func() bool { return log.count(" founding=", "") == 2 })
	if log.count("data directories of an earlier version", "") != 2 {
		t.Error(log.all)
	}
}

// forgetBootstrap takes the bootstrap number out of the promise of shard 0.
func (c *cluster) forgetBootstrap(name string) {
	f := &replica.PromiseFile{Path: filepath.Join(c.dir, name, "promise-0")}
	defer f.Close()
	p, _, err := f.Load()
	c.must(err)
	p.Bootstrap = 0
	c.must(f.Save(p))
}
