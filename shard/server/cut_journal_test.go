package server_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// newestSegment returns the path of the file that a node's replica of shard 0 writes.
func (c *cluster) newestSegment(name string) string {
	c.tb.Helper()
	paths, _ := filepath.Glob(filepath.Join(server.JournalDir(filepath.Join(c.dir, name), 0), "log-*"))
	if len(paths) == 0 {
		c.tb.Fatalf("%s has no journal", name)
	}
	return paths[len(paths)-1]
}

// changeBalance writes 20 keys, and then the balance.
func (c *cluster) changeBalance(balance string) {
	c.tb.Helper()
	db := c.open()
	defer db.Close()
	for i := range 20 {
		if err := db.Put(within(c.tb, patience), fmt.Sprint("key", i), []byte(balance)); err != nil {
			c.tb.Fatal(err)
		}
	}
	if err := db.Put(within(c.tb, patience), "balance", []byte(balance)); err != nil {
		c.tb.Fatal(err)
	}
}

// cutRecords cuts a segment after its first block, or within it if the file has not grown yet.
func cutRecords(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return os.Truncate(path, min(4<<10, info.Size()/2))
}

// Only n0 and n1 have the new balance, and n0 loses the end of its journal. The shard must wait for
// n1.
func TestAJournalWithoutItsEndDoesNotCount(t *testing.T) {
	t.Parallel()
	for name, story := range map[string]struct {
		end    func(*cluster, string)
		damage func(path string) error
	}{
		"cut after a stop":     {(*cluster).stop, cutRecords},
		"cut after a kill":     {(*cluster).kill, cutRecords},
		"removed after a kill": {(*cluster).kill, os.Remove},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, layOut(3, 1, 3), bothKeys)
			c.durability = server.Sync
			c.startAll()
			c.changeBalance("OLD")
			c.ready("n0", "n1", "n2")
			c.stop("n2")
			c.stop("n0") // so that it begins another file
			c.start("n0")
			c.changeBalance("NEW")
			story.end(c, "n0")
			story.end(c, "n1")
			if err := story.damage(c.newestSegment("n0")); err != nil {
				t.Fatal(err)
			}
			c.start("n0")
			c.start("n2")
			c.eventually("n0 has started", func() bool { return c.status("n0", 0).Err == nil })
			if s := c.status("n0", 0); s.Journal.Complete {
				t.Fatal("n0 takes its journal for complete")
			}
			db := c.open()
			if v, err := db.Get(within(t, 200*time.Millisecond), "balance"); !errors.Is(err, client.ErrUnavailable) {
				t.Fatalf("without n1 the balance is %q: %v", v, err)
			}
			c.start("n1")
			if v, err := db.Get(within(t, patience), "balance"); string(v) != "NEW" {
				t.Fatalf("the balance is %q: %v", v, err)
			}
			c.ready("n0", "n1", "n2")
		})
	}
}

func TestTheOnlyReplicaReportsALostEnd(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layOut(1, 1, 1), bothKeys)
	c.durability = server.Sync
	c.startAll()
	c.changeBalance("NEW")
	c.stop("n0") // so that the segment has the records, and not only the node log
	if err := cutRecords(c.newestSegment("n0")); err != nil {
		t.Fatal(err)
	}
	c.start("n0")
	c.eventually("n0 reports the loss", func() bool { return c.has("n0", admin.CauseDataLoss, admin.Failure) })
}

// n0 goes back to an old copy of its journal, which nothing can show. It then leads with n2, and n1
// has the only copy of the new balance.
func TestAMemberAheadOfItsLeaderKeepsItsData(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layOut(3, 1, 3), bothKeys)
	c.durability = server.Sync
	c.startAll()
	c.changeBalance("OLD")
	c.ready("n0", "n1", "n2")
	c.stop("n2")
	c.stop("n0")
	dir, old := server.JournalDir(filepath.Join(c.dir, "n0"), 0), filepath.Join(c.dir, "old")
	if err := os.CopyFS(old, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	c.start("n0")
	c.changeBalance("NEW")
	c.stop("n0")
	c.stop("n1")
	if err := errors.Join(os.RemoveAll(dir), os.Rename(old, dir)); err != nil {
		t.Fatal(err)
	}
	c.start("n0")
	c.start("n2")
	c.ready("n0", "n2")
	c.start("n1")
	c.eventually("n1 reports a failure", func() bool { return c.has("n1", admin.CauseDiffers, admin.Failure) })
	for _, p := range c.nodes["n1"].Problems(t.Context()) {
		if p.Cause == admin.CauseDiffers && !strings.Contains(p.Text, "move its data directory away") {
			t.Errorf("the advice is: %s", p.Text)
		}
	}
	if ahead, behind := c.status("n1", 0), c.status("n0", 0); ahead.Last <= behind.Last {
		t.Errorf("the log of n1 ends at op %d, and that of n0 at op %d", ahead.Last, behind.Last)
	}
}
