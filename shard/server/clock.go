package server

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/multipaxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// clockLogEvery limits the log lines about one change of the wall clock. All replicas of a node see
// the change, and only the first logs it.
const clockLogEvery = time.Second

// clockLogged is when a change of the wall clock was last logged.
type clockLogged struct {
	mu sync.Mutex
	at time.Time
}

// due reports whether to log a change now, and records that.
func (c *clockLogged) due() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) < clockLogEvery {
		return false
	}
	c.at = time.Now()
	return true
}

// clockSet logs that the wall clock was set.
func (n *Node) clockSet(by wire.Duration) {
	if n.clockLogged.due() {
		n.cfg.Log.Warn("the wall clock of this host was set. Shards use the median of their nodes' clocks. While most of them are ahead, "+
			"keys that expire at a time of day expire early, and do not come back. Keep the clocks of all nodes in step, with chrony or ntpd",
			slog.Duration("by", time.Duration(by)))
	}
}

// reportedAhead is how far the clock of a shard may be ahead before that is a problem. Clients can
// move it by half as much.
const reportedAhead = wire.Duration(2 * participant.MaxAhead)

// shardClock is the clock of a shard, and by how much it is ahead of the wall clocks.
type shardClock struct {
	time  txn.Timestamp
	ahead wire.Duration
	level wire.Level
}

// readShardClock runs in the goroutine of the replica.
func readShardClock(engine replica.Engine, now wire.Time) (c shardClock) {
	if e, ok := engine.(*multipaxos.Engine); ok {
		c.time, c.ahead = e.ClockAhead(now)
		c.level = e.Participant().Level()
	}
	return c
}

// diagnoseClock returns the problem that the clock of the replica's shard is ahead.
func (s *report) diagnoseClock() []admin.Problem {
	if s.clock.ahead <= reportedAhead {
		return nil
	}
	effects := "reads of the past (--stale) are refused, and commit times and stamps are no times of day"
	if s.clock.level < participant.SteadyLevel {
		effects = fmt.Sprintf("no time to live begins to count (feature level %d mends that), %s", participant.SteadyLevel, effects)
	}
	until := time.Unix(0, int64(s.clock.time)).UTC().Truncate(time.Second).Add(time.Second)
	p := s.problem(admin.CauseClockAhead, admin.Warning, "the shard's clock is ahead of the clocks of its nodes until %s, because most clocks of this or "+
		"another shard were ahead, or these are behind: until then %s; check the clocks of all nodes", until.Format(time.RFC3339), effects)
	p.Resolved = "the shard's clock is no longer ahead"
	return []admin.Problem{p}
}
