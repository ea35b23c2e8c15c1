package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// has reports whether a node has a problem of that cause and severity.
func (c *cluster) has(name string, cause admin.Cause, severity admin.Severity) bool {
	return slices.ContainsFunc(c.nodes[name].Problems(c.tb.Context()), func(p admin.Problem) bool { return p.Cause == cause && p.Severity == severity })
}

func (c *cluster) ready(names ...string) {
	c.tb.Helper()
	for _, name := range names {
		c.eventually(name+" is ready", func() bool { return admin.Ready(c.nodes[name].Problems(c.tb.Context())) })
	}
}

// n2 goes back to a snapshot of its machine, and forgets writes that only n0 has besides. n1 and n2
// then give their ops to other writes. When n0 is back, its log fits theirs and its data does not.
func TestSlowAReplicaWithOtherDataTakesNoPart(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layOut(3, 1, 3), bothKeys)
	c.durability = server.Sync
	c.startAll()
	put := func(db *client.Client, prefix string, n int) {
		t.Helper()
		for i := range n {
			if err := db.Put(within(t, patience), fmt.Sprint(prefix, i), []byte("value")); err != nil {
				t.Fatal(err)
			}
		}
	}
	db := c.open()
	put(db, "both", 3)
	c.ready("n0", "n1", "n2")
	c.stop("n1")
	put(db, "both", 3) // under a leader that stays
	old, dir := filepath.Join(c.dir, "snapshot"), filepath.Join(c.dir, "n2")
	c.stop("n2")
	if err := os.CopyFS(old, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	c.start("n2")
	put(db, "forgotten", 5)
	c.eventually("n0 knows that all is chosen", func() bool { s := c.status("n0", 0); return s.Applied == s.Last })
	c.stop("n0")
	c.stop("n2")
	db.Close()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(old, dir); err != nil {
		t.Fatal(err)
	}
	c.start("n1")
	c.start("n2")
	db = c.open()
	put(db, "later", 20)
	for _, name := range []string{"n1", "n2"} { // so that the view begins with a longer log than n0 has
		c.stop(name)
		c.start(name)
	}
	c.ready("n1", "n2")
	c.start("n0")
	c.eventually("n0 finds that it differs", func() bool { return c.has("n0", admin.CauseDiffers, admin.Failure) })
	c.eventually("the leader warns", func() bool { return c.has(c.leader(0), admin.CauseDiffers, admin.Warning) })

	// It stays out after a restart, although nobody can compare it now.
	c.stop("n0")
	c.stop("n1")
	c.start("n0")
	c.eventually("n2 has no quorum", func() bool { return c.has("n2", admin.CauseNoQuorum, admin.Failure) })
	staysOut := func(when string) {
		t.Helper()
		if s := c.status("n0", 0); !c.has("n0", admin.CauseDiffers, admin.Failure) || s.Role.Leads || s.Transactions.Store.Keys == 0 {
			t.Fatalf("%s n0 has %+v, and %d keys", when, c.nodes["n0"].Problems(t.Context()), s.Transactions.Store.Keys)
		}
	}
	staysOut("after a restart")

	// The operator removes the directory too early, so the node writes its data again.
	trash := filepath.Join(c.dir, "trash")
	if err := os.Rename(filepath.Join(c.dir, "n0"), trash); err != nil {
		t.Fatal(err)
	}
	c.eventually("the directory is gone", func() bool { return os.RemoveAll(trash) == nil })
	c.eventually("n0 has repaired its files", func() bool { return c.has("n0", admin.CauseDisk, admin.Warning) })
	c.stop("n0")
	c.start("n0")
	staysOut("after a repair of its files")

	c.start("n1")
	c.stop("n0")
	if err := os.RemoveAll(filepath.Join(c.dir, "n0")); err != nil {
		t.Fatal(err)
	}
	c.start("n0")
	c.ready("n0", "n1", "n2")
	c.eventually("all have the same data", func() bool { return c.status("n0", 0).Hash == c.status("n1", 0).Hash })
}
