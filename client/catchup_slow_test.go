package client_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/server"
)

// A member misses three times the log in memory, and the others restart before it returns.
func TestSlowAMemberGetsWhatItHasMissedFromAJournal(t *testing.T) {
	const valueBytes, keys, missed = 100_000, 600, 130
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	c, err := local.Start(ctx, local.Config{Nodes: 3, Shards: 1, Durability: server.Async})
	check(err)
	defer c.Stop()
	db, err := client.Open(ctx, client.Config{Servers: c.Servers(), Key: c.ClientKey()})
	check(err)
	defer db.Close()
	write := func(n int) {
		for i := range n {
			check(db.Put(ctx, fmt.Sprint(i), make([]byte, valueBytes)))
		}
	}
	state := func(node int) server.ReplicaState { return c.Node(node).Status(ctx)[0] }
	inStep := func() {
		for goal := max(state(0).Chosen, state(1).Chosen); min(state(0).Applied, state(1).Applied, state(2).Applied) < goal ||
			state(0).Presence.Unsaved || state(1).Presence.Unsaved || state(2).Presence.Unsaved; check(ctx.Err()) {
			wait.Sleep(ctx, 10*time.Millisecond)
		}
	}
	write(keys)
	inStep()
	c.Kill(2)
	write(missed)
	for node := range 2 {
		c.Kill(node)
		check(c.StartNode(ctx, node))
	}
	write(1)
	check(c.StartNode(ctx, 2))
	if inStep(); state(2).Snapshots.BytesIn > 0 {
		t.Errorf("it has received a snapshot: %+v", state(2).Snapshots)
	}
}
