package server_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// killedAlone returns a cluster of one node with four shards, which was killed right after a write.
func killedAlone(t *testing.T) (c *cluster, nodeLog string) {
	c = newCluster(t, layOut(1, 4, 1), bothKeys)
	c.durability = server.Sync
	c.startAll()
	c.changeBalance("NEW")
	c.kill("n0")
	return c, filepath.Join(c.dir, "n0", "nodelog")
}

func (c *cluster) wantBalance(want string) {
	c.tb.Helper()
	db := c.open()
	defer db.Close()
	if v, err := db.Get(within(c.tb, patience), "balance"); string(v) != want {
		c.tb.Fatalf("the balance is %q: %v", v, err)
	}
}

func TestAStartTakesTheNewestWritesFromTheNodeLog(t *testing.T) {
	t.Parallel()
	for _, durability := range []server.Durability{server.Sync, server.Async} {
		t.Run(durability.String(), func(t *testing.T) {
			t.Parallel()
			c, nodeLog := killedAlone(t)
			c.durability = durability
			c.start("n0")
			c.wantBalance("NEW")
			c.stop("n0")
			if _, err := os.Stat(nodeLog); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the node log is left after an orderly stop: %v", err)
			}
			c.start("n0")
			c.wantBalance("NEW")
		})
	}
}

// The journals that are set aside are whole without the node log.
func TestAStartWithMemoryDrainsTheNodeLog(t *testing.T) {
	t.Parallel()
	c, nodeLog := killedAlone(t)
	c.durability = server.Memory
	c.start("n0")
	c.stop("n0")
	markers, _ := filepath.Glob(filepath.Join(c.dir, "n0", "journal-*.old", "log-0000000000000000"))
	if _, err := os.Stat(nodeLog); !errors.Is(err, fs.ErrNotExist) || len(markers) > 0 {
		t.Errorf("the node log: %v; journals that need it: %v", err, markers)
	}
}

func TestTheOnlyReplicaReportsALostNodeLog(t *testing.T) {
	t.Parallel()
	c, nodeLog := killedAlone(t)
	if err := os.RemoveAll(nodeLog); err != nil {
		t.Fatal(err)
	}
	c.start("n0")
	c.eventually("n0 reports the loss", func() bool { return c.has("n0", admin.CauseDataLoss, admin.Failure) })
}

func TestANodeWithoutItsNodeLogRecoversFromTheOthers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layOut(3, 2, 3), bothKeys)
	c.durability = server.Sync
	c.startAll()
	c.changeBalance("NEW")
	c.ready("n0", "n1", "n2")
	for _, name := range []string{"n0", "n1", "n2"} {
		c.kill(name)
	}
	if err := os.RemoveAll(filepath.Join(c.dir, "n0", "nodelog")); err != nil {
		t.Fatal(err)
	}
	c.start("n0")
	c.eventually("n0 has started", func() bool { return c.status("n0", 0).Err == nil })
	if c.status("n0", 0).Journal.Complete {
		t.Fatal("n0 takes its journal for complete")
	}
	c.start("n1")
	c.start("n2")
	c.ready("n0", "n1", "n2")
	c.wantBalance("NEW")
}
