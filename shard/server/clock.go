package server

import (
	"log/slog"
	"time"

	"github.com/anodekv/anode/paxos/wire"
)

// clockLogEvery limits the log lines about one change of the wall clock. All replicas of a node see
// the change, and only the first logs it.
const clockLogEvery = time.Second

// clockSet logs that the wall clock was set.
func (n *Node) clockSet(by wire.Duration) {
	last, now := n.clockLogged.Load(), time.Now()
	if (last == nil || now.Sub(*last) >= clockLogEvery) && n.clockLogged.CompareAndSwap(last, &now) {
		n.cfg.Log.Warn("the wall clock of this host was set. Shards use the median of their nodes' clocks. While most of them are ahead, "+
			"keys that expire at a time of day expire early, and do not come back. Keep the clocks of all nodes in step, with chrony or ntpd",
			slog.Duration("by", time.Duration(by)))
	}
}
