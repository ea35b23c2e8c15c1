package anodetest_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
)

func TestSlowClientsKnowTheShardsAfterARebalance(t *testing.T) {
	cluster := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(2), anodetest.MaxShards(4))
	idle, isolated, closed := cluster.Open(t), cluster.Open(t), cluster.Open(t)
	cluster.Isolate(t, isolated)
	_ = closed.Close()
	for _, shards := range []int{4, 3} {
		cluster.Rebalance(t, shards)
		for i, db := range []*client.Client{idle, isolated, cluster.Open(t)} {
			used := map[uint32]bool{}
			for k := range 1000 {
				used[db.ShardOf(fmt.Sprint(k))] = true
			}
			if len(used) != shards || db.Shards() != 4 {
				t.Errorf("client %d knows of %d shards, and uses %v in place of %d", i, db.Shards(), used, shards)
			}
		}
	}
}
