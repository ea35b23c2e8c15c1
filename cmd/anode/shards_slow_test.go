//go:build linux

package main_test

import (
	"fmt"
	"net"
	"testing"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
)

// One node goes down to one shard, grows to five nodes with eight, and ends with four nodes and
// three shards. The bank notices nothing.
func TestSlowShardsComeAndGo(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	defer f.endAll()
	f.start("n1", "a", 1)
	b := f.openBank()
	f.healthy(1, 1)
	f.want(1, "must be between 1 and", "rebalance --shards 0")
	f.want(0, "with 1 shard", "rebalance --shards 1 --yes --timeout 30s")
	for i, zone := range []string{"b", "c", "a", "b"} {
		f.start(fmt.Sprint("n", i+2), zone, i+2)
	}
	f.healthy(5, 1)
	f.want(1, "are on one host", "rebalance --shards 100 --yes")
	other, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(f.host, "7308"))
	if err != nil {
		t.Fatal(err)
	}
	f.want(1, "7308 on n3, and that port is in use", "rebalance --shards 8 --replicas 3 --yes")
	_ = other.Close()

	f.want(0, `"shards_wanted":8`, "rebalance --shards 8 --replicas 3 --yes --timeout 30s --no-wait -o json")
	f.want(0, "", "rebalance --cancel --yes --timeout 30s")
	f.want(0, "with 8 shards", "rebalance --shards 8 --replicas 3 --yes --timeout 30s")
	f.healthy(5, 3)

	f.want(0, "go from 8 to 3 shards", "rebalance --shards 3 --yes --timeout 30s --no-wait")
	f.want(0, "n5 is removed", "node remove n5 --yes --timeout 30s")
	f.await("three of the eight shards have all slots", func(c *overview.Cluster) bool {
		return c.OK && len(c.Shards) == 8 && c.Shards[0].Slots.Owned+c.Shards[1].Slots.Owned+c.Shards[2].Slots.Owned == 16384
	})
	b.audit(t)
}
