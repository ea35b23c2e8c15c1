package server

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/access/rights"
	"github.com/anodekv/anode/internal/txn/usage"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/internal/health"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/twopc/leader"
)

func TestAUserWithALongPrefixSeesItsKeys(t *testing.T) {
	prefix := strings.Repeat("p", 200)
	user, own := &rights.Record{Permissions: rights.Permissions{Read: []string{prefix}}}, []byte(prefix+"hot")
	replica := health.Replica{ContendedFor: wire.Second}
	for _, key := range []string{"a", "b", "c", "d", prefix[1:], string(own)} {
		replica.Contended = append(replica.Contended, leader.Contended{Key: []byte(key), Count: 1})
	}
	shown := readableBy(user, []status.Replica{{Traffic: summarizeTraffic(&replica)}})[0].Traffic.Contended
	if len(shown) != 1 || string(shown[0].Key) != prefix[:maxContendedBytes] {
		t.Errorf("the contended keys are %+v", shown)
	}

	var meter usage.Meter
	meter.Keys(1, 320, func(int) []byte { return own })
	busy := busyKeys([]shardLoad{{Report: meter.Report(2)}}, user)
	if len(busy) != 1 || string(busy[0].Key) != prefix[:maxBusyKeyBytes] {
		t.Errorf("the busy keys are %+v", busy)
	}
}
