package lock

import (
	"testing"
	"time"

	log "github.com/anodekv/anode/paxos/times"
	"github.com/anodekv/anode/txn/coordinator/times"
)

func TestRelationsToTheProtocols(t *testing.T) {
	const failover = time.Duration(log.Failover)
	shortest := place{ttl: minTTL}
	for _, r := range []struct {
		rule            string
		shorter, longer time.Duration
	}{
		{"a renewal outlasts a change of leader", minTTL/3 + failover + times.Retry, shortest.trusted()},
		{"so does the deletion of a place", failover + times.RetryMax + leavePause, leaveWait},
		{"a leader grants the heartbeat of the last place", countedPlaces * heartbeatPerPlace, times.MaxWatchWait},
	} {
		if r.shorter > r.longer {
			t.Errorf("%s, but %v exceeds %v", r.rule, r.shorter, r.longer)
		}
	}
}
