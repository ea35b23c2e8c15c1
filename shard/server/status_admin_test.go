package server

import (
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/health"
)

// `anode recover` takes a copy for a sign that the shard is not lost. One that has stopped is none.
func TestAReplicaIsCopyingOnlyWhileDataArrives(t *testing.T) {
	r := reporter{cfg: new(Config)}
	for _, arrives := range []bool{false, true} {
		var seen health.Replica
		seen.Status = paxos.Recovering
		seen.Presence.Copy = paxos.CopyProgress{Active: arrives, Bytes: 1e6}
		if got := r.describeReplica(new(gossip.View), &seen, ""); got.Copying != arrives {
			t.Errorf("data arrives: %v; the status says copying: %v", arrives, got.Copying)
		}
	}
}
