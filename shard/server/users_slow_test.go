package server_test

import (
	"errors"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/users"
	"github.com/anodekv/anode/shard/server"
)

// A shard loses everything, and its node has no other shard. It gets the records back from the
// other node, without a command.
func TestSlowAShardGetsItsUsersBackAfterALoss(t *testing.T) {
	c := newCluster(t, layOut(2, 2, 1), bothKeys)
	for _, n := range c.topology.Nodes {
		c.startEncrypted(n.Name, func(*server.Config) {})
	}
	admin, ctx, record := c.open(), within(t, patience), billingRecord()
	if err := users.Write(ctx, admin, record); err != nil {
		t.Fatal(err)
	}
	db, lost := c.openBilling(0), c.topology.Groups[1].Members[0]
	c.stop(lost)
	table, err := users.Read(ctx, admin)
	if e, ok := errors.AsType[*users.ShardsError](err); !ok || e.Reached != 1 || !errors.Is(err, client.ErrUnavailable) || table.Len() != 1 {
		t.Fatalf("%d records, %v", table.Len(), err)
	}
	c.startEncrypted(lost, func(*server.Config) {})
	c.eventually("the loss is accepted", func() bool {
		_, err := c.nodes[lost].AcceptLoss(ctx, 1, nil)
		return err == nil
	})
	if err := db.Put(ctx, keyIn(c.topology, 1, "bill/"), nil); err != nil {
		t.Fatal(err)
	}
	c.awaitUsers(record)
}
