package server

import (
	"log/slog"
	"sync"
	"time"

	"github.com/anodekv/anode/paxos/wire"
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
