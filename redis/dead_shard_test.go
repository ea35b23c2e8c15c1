package redis

import (
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/client/anodetest"
)

// A transaction that waits for a dead shard leaves its other keys to the clients of other servers,
// and takes effect once when the shard is back.
func TestADeadShardLocksNoKeyElsewhere(t *testing.T) {
	t.Parallel()
	s := startAt(t, anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(4)), Config{Timeout: time.Minute})
	down := (s.db.ShardOf(messagePrefix) + 1) % 4
	keyAt := func(dead bool) string {
		for i := 0; ; i++ {
			if key := fmt.Sprint("account", i); (s.db.ShardOf(key) == down) == dead {
				return key
			}
		}
	}
	healthy, dead := keyAt(false), keyAt(true)
	payer, other := s.dial(), s.another().dial()
	payer.do("MSET "+healthy+" old "+dead+" old", "OK")
	payer.do("MGET "+healthy+" "+dead, "[old old]")

	end := s.cluster.ShardOutage(t, down)
	before := s.db.Stats().Withdrawn
	payer.send("MSET " + healthy + " new " + dead + " new")
	s.await("the withdrawal", func() bool { return s.db.Stats().Withdrawn > before })
	other.do("GETSET "+healthy+" other", "old")
	end()
	payer.expect("OK")
	other.do("MGET "+healthy+" "+dead, "[new new]")
}
