package redis

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/txn/topology"
)

// Connections of one server keep their state while slots move. Another server writes.
func TestConnectionsAcrossMoves(t *testing.T) {
	t.Parallel()
	s := startAt(t, anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(1), anodetest.MaxShards(4)), Config{})
	writer := s.another().dial()
	var stays, leaves string // hash tags
	for i := 0; stays == "" || leaves == ""; i++ {
		if tag := fmt.Sprintf("{%d}", i); topology.NewMap(4).Of([]byte(tag)) == 0 {
			stays = tag
		} else {
			leaves = tag
		}
	}
	blocked, subscriber, tracker, unchanged, changed, c := s.dial(), s.dial(), s.dial(), s.dial(), s.dial(), s.dial()
	subscriber.do("SUBSCRIBE news", "[subscribe news 1]")
	tracker.do("HELLO 3", "...", "CLIENT TRACKING ON", "OK")
	writer.do("SET "+stays+" v", "OK", "SET "+leaves+" v EX 1000", "OK", "HSET "+leaves+"h a 1 b 2", "2")
	blocked.send("BLPOP " + leaves + "l 0")
	tracker.do("GET "+leaves+"t", "...")
	unchanged.do("WATCH "+stays, "OK")
	changed.do("WATCH "+leaves+"w", "OK")
	writer.do("SET "+leaves+"w v", "OK", "DEL "+leaves+"w", "1")

	s.cluster.Rebalance(t, 4)

	writer.do("RPUSH "+leaves+"l job", "1", "PUBLISH news moved", "...", "SET "+leaves+"t v", "OK")
	blocked.expect("[" + leaves + "l job]")
	subscriber.expect("[message news moved]")
	tracker.expect(">[invalidate [" + leaves + "t]]")
	unchanged.do("MULTI", "OK", "HSET "+leaves+"h a 1", "QUEUED", "EXEC", "[0]")
	changed.do("MULTI", "OK", "DEL "+stays, "QUEUED", "EXEC", "nil")
	c.do("HMGET "+leaves+"h a b", "[1 2]", "EXPIRE "+leaves+" 1000 NX", "0", "DBSIZE", "4", "MSET "+stays+" v "+leaves+"t v", "OK",
		"SCAN 0 MATCH *h COUNT 100", "[0 ["+leaves+"h]]")
	if s.db.ShardOf(stays) != 0 || s.db.ShardOf(leaves) == 0 || s.db.ShardOf(messagePrefix) == 0 {
		t.Error("other keys have moved than the test assumes")
	}
}
