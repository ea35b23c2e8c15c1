package local_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/server"
)

func TestRebalance(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := local.Start(ctx, local.Config{Nodes: 3, Shards: 1, MaxShards: 4, Durability: server.Async, Encryption: wire.EncryptionRequired})
	must(err)
	defer c.Stop()
	db, err := client.Open(ctx, client.Config{Servers: c.Servers(), Key: c.ClientKey()})
	must(err)
	defer db.Close()
	const keys = 12 // their batches travel by TCP
	value := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, 1<<19) }
	for i := range keys {
		must(db.Put(ctx, fmt.Sprint(i), value(i)))
	}
	added, err := c.AddNode(ctx)
	must(err)
	if err := c.Rebalance(ctx, 5); err == nil || !strings.Contains(err.Error(), "MaxShards") {
		t.Fatalf("five shards with ports for four: %v", err)
	}
	must(c.Rebalance(ctx, 4))
	if replicas := c.Node(added).ReplicaNumbers(); len(replicas) != 3 {
		t.Errorf("the new node has %v", replicas)
	}
	c.KillAll()
	for i := added; i >= 0; i-- {
		must(c.StartNode(ctx, i))
	}
	must(c.Rebalance(ctx, 2))
	for i := range keys {
		got, err := db.Get(ctx, fmt.Sprint(i))
		if must(err); !bytes.Equal(got, value(i)) {
			t.Errorf("key %d has another value", i)
		}
	}
}
