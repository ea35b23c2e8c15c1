package server

import (
	"testing"

	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/txn/topology"
)

// A node with an empty disk lists the replicas of its configuration. It is asked for its status
// when it has just learned that the cluster has fewer shards.
func TestAShardThatOnlyTheConfigurationHas(t *testing.T) {
	n := &Node{cfg: Config{Name: "n0"}}
	n.entries.latest.Store(&gossip.View{Topology: topology.Topology{Groups: []topology.Shard{{Members: []string{"n0"}}}}})
	n.hosted.add(&hosted{Shard: 0})
	n.hosted.add(&hosted{Shard: 1})
	members, learners, _ := n.askMembers(t.Context())
	if len(members) != 1 || len(learners) != 0 || len(n.ReplicaNumbers()) != 1 {
		t.Errorf("%d members, learners %v, numbers %v", len(members), learners, n.ReplicaNumbers())
	}
}
