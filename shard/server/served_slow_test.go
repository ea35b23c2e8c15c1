package server_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// newBriskCluster starts a cluster that finds a loss within a second.
func newBriskCluster(t *testing.T, top topology.Topology, keys wire.Keys, d server.Durability) *cluster {
	c := newCluster(t, top, keys)
	c.durability, c.timing.Election = d, 200*wire.Millisecond
	return c
}

func (c *cluster) must(err error) {
	c.tb.Helper()
	if err != nil {
		c.tb.Fatal(err)
	}
}

func (c *cluster) each(names []string, do func(string)) {
	for _, name := range names {
		do(name)
	}
}

func (c *cluster) startEach(names []string) { c.each(names, func(name string) { c.start(name) }) }

func (c *cluster) emptyDir(name string) { c.must(os.RemoveAll(filepath.Join(c.dir, name))) }

func (c *cluster) moveDir(from, to string) {
	c.must(os.Rename(filepath.Join(c.dir, from), filepath.Join(c.dir, to)))
}

// namesBut returns the names of all nodes but some.
func (c *cluster) namesBut(but ...string) (names []string) {
	for _, n := range c.topology.Nodes {
		if !slices.Contains(but, n.Name) {
			names = append(names, n.Name)
		}
	}
	return names
}

func (c *cluster) problemsOf(name string, cause admin.Cause) []admin.Problem {
	return slices.DeleteFunc(c.nodes[name].Problems(within(c.tb, patience)), func(p admin.Problem) bool { return p.Cause != cause })
}

// awaitDataLoss waits until all members of shard 0 report its loss. It must not serve meanwhile.
func (c *cluster) awaitDataLoss() {
	c.tb.Helper()
	c.eventually("shard 0 reports data_loss", func() bool {
		all := true
		for _, name := range c.topology.Groups[0].Members {
			if c.status(name, 0).Status == paxos.Normal {
				c.tb.Fatal("shard 0 has begun again by itself")
			}
			all = all && slices.ContainsFunc(c.problemsOf(name, admin.CauseDataLoss), func(p admin.Problem) bool { return *p.Shard == 0 })
		}
		return all
	})
}

// acceptDataLoss accepts the loss of shard 0, and returns the generation in which it serves then.
func (c *cluster) acceptDataLoss() wire.Generation {
	c.eventually("the loss is accepted", func() bool {
		_, err := c.nodes[c.topology.Groups[0].Members[0]].AcceptLoss(within(c.tb, patience), 0, nil)
		return err == nil
	})
	return c.status(c.leader(0), 0).Epoch.Generation()
}

// forgetMetadata leaves the data directory as an earlier version would have.
func (c *cluster) forgetMetadata(name string) {
	c.must(os.Remove(filepath.Join(c.dir, name, "directory")))
}

// All members of shard 0 get new disks.
func TestSlowAShardThatHasServedDoesNotBeginAgain(t *testing.T) {
	t.Parallel()
	run := func(c *cluster, members, _ []string) { c.startEach(members) }
	restarted := func(c *cluster, members, others []string) {
		c.each(others, c.stop)
		c.startEach(slices.Concat(others, members))
	}
	comeBack := func(c *cluster, members, others []string) {
		c.each(others, c.stop)
		c.startEach(slices.Concat(members, others))
	}
	for name, s := range map[string]struct {
		nodes, shards, replicas int
		durability              server.Durability
		start                   func(c *cluster, members, others []string)
	}{
		"the others run":             {5, 5, 3, server.Async, run},
		"the others have restarted":  {5, 5, 3, server.Sync, restarted},
		"the others come back":       {5, 5, 3, server.Sync, comeBack},
		"durability memory":          {5, 5, 3, server.Memory, comeBack},
		"one replica":                {2, 2, 1, server.Sync, restarted},
		"the others have no replica": {5, 1, 3, server.Sync, comeBack},
		"only one of the others is back": {5, 5, 3, server.Sync, func(c *cluster, members, others []string) {
			c.each(others, c.stop)
			c.startEach(slices.Concat(members, others[:1]))
		}},
		"the others were never told": {5, 5, 3, server.Sync, func(c *cluster, members, others []string) {
			c.each(others, c.stop)
			c.each(others, c.forgetMetadata)
			c.startEach(slices.Concat(members, others))
		}},
		"only promises and journals are gone": {3, 1, 3, server.Sync, func(c *cluster, members, _ []string) {
			for _, name := range members {
				c.must(os.Mkdir(filepath.Join(c.dir, name), 0o700))
				c.moveDir(name+".old/directory", name+"/directory")
			}
			c.startEach(members)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newBriskCluster(t, layOut(s.nodes, s.shards, s.replicas), bothKeys, s.durability)
			c.startAll()
			db, key, ctx := c.open(), "{"+keyIn(c.topology, 0, "k")+"}", within(t, patience)
			stamp, err := db.Stamp(ctx)
			c.must(errors.Join(err, db.Put(ctx, key, []byte("old"))))
			members := c.topology.Groups[0].Members
			others := c.namesBut(members...)
			c.eventually("all nodes have the founding number", func() bool {
				return !slices.ContainsFunc(c.namesBut(), func(name string) bool { return c.nodes[name].Bootstrap() == 0 })
			})
			c.each(members, c.stop)
			c.each(members, func(name string) { c.moveDir(name, name+".old") })
			s.start(c, members, others)
			c.awaitDataLoss()
			if _, err := db.Get(within(t, patience), key); !errors.Is(err, client.ErrDataLoss) {
				t.Errorf("a read of the lost shard: %v", err)
			}
			if g := c.acceptDataLoss(); g == 0 {
				t.Error("the shard goes on in its first generation")
			}
			if _, err := db.Get(within(t, patience), key); !errors.Is(err, client.ErrNotFound) {
				t.Errorf("a read after the decision: %v", err)
			}
			for _, err := range db.Watch(within(t, patience), client.WatchOptions{Prefix: key, After: stamp}) {
				if !errors.Is(err, client.ErrTooOld) {
					t.Errorf("a watch from before the loss: %v", err)
				}
				break
			}
		})
	}
}

// The nodes that remember a shard remember its last generation, also over a restart.
func TestSlowEachLossOfAllDisksBeginsAHigherGeneration(t *testing.T) {
	t.Parallel()
	c := newBriskCluster(t, layOut(4, 1, 3), wire.Keys{}, server.Sync)
	c.startAll()
	c.leader(0)
	members, last := c.topology.Groups[0].Members, wire.Generation(0)
	witness := c.namesBut(members...)[0]
	for range 2 {
		c.eventually(witness+" has stored the generation", func() bool { return storedGeneration(c, witness) == int(last) })
		c.each(c.namesBut(), c.stop)
		c.each(members, c.emptyDir)
		c.startAll()
		c.awaitDataLoss()
		g := c.acceptDataLoss()
		if g <= last {
			t.Fatalf("generation %d follows %d", g, last)
		}
		last = g
	}
}

// The volumes of a shard were not mounted. It goes on with its data when they are.
func TestSlowALostShardGoesOnWhenItsDisksAreBack(t *testing.T) {
	t.Parallel()
	c := newBriskCluster(t, layOut(5, 5, 3), bothKeys, server.Sync)
	c.startAll()
	db, key, members := c.open(), keyIn(c.topology, 0, "k"), c.topology.Groups[0].Members
	c.must(db.Put(within(t, patience), key, []byte("kept")))
	c.each(members, c.stop)
	c.each(members, func(name string) { c.moveDir(name, name+".old") })
	c.startEach(members)
	c.awaitDataLoss()
	c.each(members, c.stop)
	c.each(members, c.emptyDir)
	c.each(members, func(name string) { c.moveDir(name+".old", name) })
	c.startEach(members)
	if got, err := db.Get(within(t, patience), key); string(got) != "kept" {
		t.Errorf("%q, %v", got, err)
	}
}

// Nodes start one by one, restart, and lose their directories before the last one has started.
func TestSlowAFirstStartInPieces(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		c := newBriskCluster(t, layOut(5, 5, replicas), bothKeys, server.Sync)
		for _, name := range []string{"n1", "n0", "n3", "n2"} {
			c.start(name)
			c.eventually(name+" waits for the others", func() bool { return len(c.problemsOf(name, admin.CauseBootstrap)) > 0 })
		}
		c.each([]string{"n0", "n1", "n2"}, c.stop)
		c.emptyDir("n1")
		c.startEach([]string{"n2", "n1", "n0", "n4"})
		for g := range topology.ID(5) {
			if s := c.status(c.leader(g), g); s.Epoch != 0 {
				t.Errorf("%d replicas: shard %d serves in generation %d", replicas, g, s.Epoch.Generation())
			}
		}
	}
}
