package server_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/server"
)

// acceptLoss accepts the loss of shard 0 at n0, as soon as that is possible.
func (c *cluster) acceptLoss() (loss admin.Loss) {
	c.tb.Helper()
	c.eventually("the loss can be accepted", func() bool {
		var err error
		loss, err = c.nodes["n0"].AcceptLoss(within(c.tb, patience), 0, nil)
		return err == nil
	})
	return loss
}

// The operator does what the error of a damaged promise file says, at all nodes or at one.
func TestSlowAJournalOutlivesItsPromise(t *testing.T) {
	t.Parallel()
	for name, story := range map[string]struct {
		nodes int
		lose  []string
	}{
		"the only replica": {1, []string{"n0"}},
		"all of three":     {3, []string{"n0", "n1", "n2"}},
		"two of three":     {3, []string{"n0", "n1"}},
		"one of three":     {3, []string{"n0"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, layOut(story.nodes, 1, story.nodes), bothKeys)
			c.durability = server.Sync
			c.startAll()
			c.changeBalance("NEW")
			for _, n := range c.topology.Nodes {
				c.kill(n.Name)
			}
			for _, name := range story.lose {
				if err := os.Remove(filepath.Join(c.dir, name, "promise-0")); err != nil {
					t.Fatal(err)
				}
			}
			c.startAll()
			if 2*len(story.lose) > story.nodes {
				if loss := c.acceptLoss(); loss.From == "" {
					t.Fatal("there is no copy")
				}
			}
			c.ready("n0")
			c.wantBalance("NEW")
		})
	}
}

// The first block of the segment is lost together with the node log, so the rest is of no use.
func TestSlowUnusedFilesStayUntilTheRecovery(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layOut(1, 1, 1), bothKeys)
	c.durability = server.Sync
	c.startAll()
	c.changeBalance("NEW")
	c.stop("n0")
	f, err := os.OpenFile(c.newestSegment("n0"), os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt([]byte("damage"), 0)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	dir := server.JournalDir(filepath.Join(c.dir, "n0"), 0)
	for range 2 {
		c.start("n0")
		c.eventually("n0 reports the loss", func() bool { return c.has("n0", admin.CauseDataLoss, admin.Failure) })
		c.stop("n0")
	}
	if len(journal.Unused(dir)) != 1 {
		t.Fatalf("the node keeps %v", journal.Unused(dir))
	}
	c.start("n0")
	c.acceptLoss()
	c.eventually("the file is removed", func() bool { return len(journal.Unused(dir)) == 0 })
}
