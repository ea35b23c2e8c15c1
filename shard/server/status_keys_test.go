package server

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/usage"
)

func TestAUserWithALongPrefixSeesItsKeys(t *testing.T) {
	prefix := strings.Repeat("p", 200)
	user, own := &perm.Record{Permissions: perm.Permissions{Read: []string{prefix}}}, []byte(prefix+"hot")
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
