package server_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

const smallDiskBytes = 48 << 20

// startOnSmallDisks starts nodes that each have a replica of two shards.
func startOnSmallDisks(t *testing.T, nodes int) (*cluster, map[string]*server.SmallDisk) {
	c, disks := newCluster(t, layOut(nodes, 2, nodes), bothKeys), map[string]*server.SmallDisk{}
	c.durability = server.Sync
	for _, n := range c.topology.Nodes {
		disks[n.Name] = server.UseSmallDisk(t, filepath.Join(c.dir, n.Name), smallDiskBytes)
	}
	c.startAll()
	return c, disks
}

// putLarge writes a value of 100 kB.
func (c *cluster) putLarge(db *client.Client, key int) error {
	return db.Put(within(c.tb, patience), fmt.Sprint("key", key), make([]byte, 100_000))
}

func keptReserve(t *testing.T, disks map[string]*server.SmallDisk) {
	t.Helper()
	for name, d := range disks {
		if least := d.LeastFree.Load(); least < 1<<20 {
			t.Errorf("%s has had only %d bytes free", name, least)
		}
	}
}

// The journals would take twice the disk before the first usual checkpoint.
func TestSlowOverwritesNeverFillADisk(t *testing.T) {
	t.Parallel()
	c, disks := startOnSmallDisks(t, 1)
	db := c.open()
	for i := range 2 * smallDiskBytes / 100_000 {
		if err := c.putLarge(db, i%20); err != nil {
			t.Fatal(err)
		}
	}
	keptReserve(t, disks)
}

func TestSlowFullDisksTakeDeletes(t *testing.T) {
	t.Parallel()
	c, disks := startOnSmallDisks(t, 3)
	db := c.open()
	keys, err := 0, error(nil)
	for ; err == nil && keys < smallDiskBytes/100_000; keys++ {
		err = c.putLarge(db, keys)
	}
	if !errors.Is(err, client.ErrOverloaded) || !strings.Contains(err.Error(), "free space there, or delete keys") {
		t.Fatalf("after %d keys: %v", keys, err)
	}
	if !c.has("n0", admin.CauseDiskSpace, admin.Warning) {
		t.Errorf("the problems are %v", c.nodes["n0"].Problems(t.Context()))
	}
	for name := range disks {
		c.kill(name)
	}
	c.startAll()
	if _, err := db.DeletePrefix(within(t, patience), "key"); err != nil {
		t.Fatal(err)
	}
	for name := range disks {
		c.eventually(name+" has room again", func() bool { return len(c.nodes[name].Problems(t.Context())) == 0 })
	}
	if err := c.putLarge(db, 0); err != nil {
		t.Error(err)
	}
	keptReserve(t, disks)
}

// A member has applied deletes, and then rests. Only the entries that remove the deleted values can
// give it room again.
func TestSlowAMemberWithoutRoomDropsOldVersions(t *testing.T) {
	t.Parallel()
	c, disks := startOnSmallDisks(t, 3)
	db := c.open()
	for i := range 120 {
		if err := c.putLarge(db, i); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := db.DeletePrefix(within(t, patience), "key"); err != nil {
		t.Fatal(err)
	}
	c.eventually("n2 has the deletes", func() bool {
		return c.status("n2", 0).Transactions.Store.Keys+c.status("n2", 1).Transactions.Store.Keys == 0
	})
	disks["n2"].Leave(filepath.Join(c.dir, "n2"), 6<<20) // a checkpoint of the old versions does not fit
	c.eventually("n2 has dropped the old versions", func() bool {
		return c.status("n2", 0).Transactions.Store.Versions+c.status("n2", 1).Transactions.Store.Versions == 0
	})
	c.ready("n2")
}

func TestSlowOneShortDiskStopsNoWrite(t *testing.T) {
	t.Parallel()
	c, disks := startOnSmallDisks(t, 3)
	db, short := c.open(), c.leader(0)
	c.ready("n0", "n1", "n2")
	disks[short].Taken.Store(smallDiskBytes - 2<<20)
	c.eventually("the replica stores nothing", func() bool { return c.has(short, admin.CauseDiskSpace, admin.Failure) })
	for i := range 100 {
		if err := c.putLarge(db, i); err != nil {
			t.Fatal(err)
		}
	}
	if c.leader(0) == short {
		t.Error("the node without room leads")
	}

	// With a second short disk, only deletes pass.
	second := c.leader(0)
	disks[second].Taken.Store(smallDiskBytes - 16<<20)
	key := keyIn(c.topology, 0, "key")
	c.eventually("the shard refuses an overwrite", func() bool {
		return errors.Is(db.Put(within(t, patience), key, nil), client.ErrOverloaded)
	})
	c.eventually("the leader says so", func() bool { return c.has(c.leader(0), admin.CauseFull, admin.Warning) })
	if err := db.Delete(within(t, patience), key); err != nil {
		t.Fatal(err)
	}

	disks[short].Taken.Store(0)
	c.ready(short)
	c.eventually("the shard takes writes", func() bool { return db.Put(within(t, patience), key, nil) == nil })
}
