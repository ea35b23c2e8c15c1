package server_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
)

// The node with the least memory limits the shard. Writes are refused with its name, also those of
// transactions over several shards. Deletes pass, and make room.
func TestASmallNodeIsNotFilledBeyondItsMemory(t *testing.T) {
	topology := layOut(3, 1, 3)
	c := newCluster(t, topology, bothKeys)
	for _, n := range topology.Nodes {
		cfg := c.config(n.Name)
		if n.Name == "n2" {
			cfg.MemoryLimit = 128 << 20
		}
		node, err := server.Start(context.Background(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[n.Name] = node
	}
	db, ctx := c.open(), within(t, patience)
	value := large(1, txn.BasicValueBytes)
	fill := func() (n int, err error) {
		for ; n < 100 && err == nil; n++ {
			err = db.Put(ctx, fmt.Sprint("k", n), value)
		}
		return n - 1, err
	}
	n, err := fill()
	if !errors.Is(err, client.ErrOverloaded) || !strings.Contains(err.Error(), "node n2") || !strings.Contains(err.Error(), "raise memory-limit") {
		t.Fatalf("after %d MiB: %v", n, err)
	}
	if n < 10 || n > 50 {
		t.Errorf("%d MiB were taken", n)
	}
	if _, err := db.Get(ctx, "k0"); err != nil {
		t.Errorf("a read: %v", err)
	}
	c.eventually("the node warns", func() bool {
		for _, p := range c.nodes["n2"].Problems(ctx) {
			if p.Cause == admin.CauseMemory && p.Severity == admin.Warning {
				return true
			}
		}
		return false
	})
	for i := range n {
		if err := db.Delete(ctx, fmt.Sprint("k", i)); err != nil {
			t.Fatalf("delete: %v", err)
		}
	}
	c.eventually("there is room again", func() bool { return db.Put(ctx, "k", value) == nil })
}

// Full shards say so, and a refusal says how much to delete.
func TestFullShardsSayHowMuchToDelete(t *testing.T) {
	const shards = 4
	topology := layOut(1, shards, 1)
	c, name := newCluster(t, topology, bothKeys), topology.Nodes[0].Name
	cfg := c.config(name)
	cfg.MemoryLimit = 128 << 20
	node, err := server.Start(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	c.nodes[name] = node
	db, ctx, small, big := c.open(), within(t, patience), large(1, 100_000), large(2, 900_000)
	full := func() bool {
		return slices.ContainsFunc(node.Problems(ctx), func(p admin.Problem) bool { return p.Cause == admin.CauseFull })
	}
	// Each shard learns only at its next tick what the others have taken.
	var keys, kB int
	c.eventually("a full shard lacks nearly all of a large value", func() bool {
		for keys < 1000 && db.Put(ctx, fmt.Sprint("k", keys), small) == nil {
			keys++
		}
		err := db.Put(ctx, "big", big)
		if err == nil {
			_ = db.Delete(ctx, "big") // otherwise the next round does
			return false
		}
		_, advice, _ := strings.Cut(err.Error(), "lacks ")
		_, err = fmt.Sscanf(advice, "%d kB", &kB)
		return err == nil && kB > 790 && full()
	})
	for n := range 2*shards*kB*1000/len(small) + 1 {
		if err := db.Delete(ctx, fmt.Sprint("k", n)); err != nil {
			t.Fatal(err)
		}
	}
	c.eventually("the value fits", func() bool { return db.Put(ctx, "big", big) == nil })
	if _, err := db.DeletePrefix(ctx, "k"); err != nil {
		t.Fatal(err)
	}
	c.eventually("no shard is full", func() bool { return !full() })
}
