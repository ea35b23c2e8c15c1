package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

func TestSlowADamagedReplicaIsRepaired(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"copy", "copy in memory", "checkpoint", "comparison"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			if wrong := unrepaired(t, how, patience); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

// unrepaired flips a bit at a replica, and lets that come to light.
func unrepaired(t *testing.T, how string, limit time.Duration) string {
	c := newCluster(t, layOut(3, 1, 3), bothKeys)
	if how != "copy in memory" {
		c.durability = server.Sync
	}
	c.startAll()
	db, ctx := c.open(), within(t, 2*patience)
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	must(db.Put(ctx, "counter", []byte("4")))
	must(db.Put(ctx, "key", []byte("good")))
	c.ready("n0", "n1", "n2")
	damaged, other := c.leader(0), "n2"
	if damaged == other {
		other = "n1"
	}
	if how == "checkpoint" || how == "comparison" {
		damaged = other
	}
	n := c.nodes[damaged]
	c.eventually("a bit flips", func() bool { return n.Flip(ctx, "key", 1) != "" })
	switch how {
	case "checkpoint":
		n.NeedCheckpoint(ctx)
	case "comparison":
		n.Flip(ctx, "counter", 1)
		_, err := db.Add(ctx, "counter", 1)
		must(err)
	default:
		for c.status(damaged, 0).Base < 5 { // until a copy needs a snapshot
			must(db.Put(ctx, "filler", make([]byte, 512<<10)))
		}
		c.stop(other)
		must(os.RemoveAll(filepath.Join(c.dir, other)))
		c.start(other)
		if c.leader(0) != damaged {
			return unrepaired(t, how, limit) // a busy machine has caused an election
		}
	}
	for name, n := range c.nodes {
		for end := time.Now().Add(limit); n.Flip(ctx, "key", 0) != "good" || !admin.Ready(n.Problems(ctx)); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(end) {
				return fmt.Sprintf("%s has %q, and the problems %v", name, n.Flip(ctx, "key", 0), n.Problems(ctx))
			}
		}
	}
	if !c.has(damaged, admin.CauseDamaged, admin.Warning) {
		return "no warning"
	}
	return ""
}
