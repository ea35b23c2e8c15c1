package redis

import (
	"testing"

	"github.com/anodekv/anode/client/anodetest"
)

func TestSlowServersActAsOneWhileAnotherShardIsDown(t *testing.T) {
	// Nodes 0 and 1 have both shards. Node 2 has only shard 0, and node 3 only shard 1.
	cluster := anodetest.Start(t, anodetest.Nodes(4))
	s := startAt(t, cluster, Config{})
	other := startAt(t, cluster, Config{})
	cluster.Kill(t, 0)
	cluster.Kill(t, 3-int(s.db.ShardOf(messagePrefix)))
	s.fleet.Join()
	other.fleet.Join()
	c, sub := s.dial(), other.dial()
	sub.do("PSUBSCRIBE *", "[psubscribe * 1]")
	c.do("PUBLISH ch x", "1", "PUBSUB NUMPAT", "1", "CONFIG SET list-compress-depth 1", "OK")
	sub.expect("[pmessage * ch x]")
	c.do("CLIENT KILL TYPE pubsub", "1")
}
