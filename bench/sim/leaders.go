package sim

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/shard/hosting"
)

// Situations of leaders that their nodes move.
const (
	leadersGathered = "leader that moves after the bootstrap"
	leadersPlaced   = "leader that moves after a plan"
	leadersSpread   = "leader that a busy node gives away"
)

// measureEvery is that of shard/server.
const measureEvery = wire.Second / 2

// measure makes up the load of a node, because work takes no time. While there are faults, a node
// that leads several shards is short of processor time.
func (n *node) measure() {
	if !n.c.plan.Shared {
		return
	}
	load := fitness.Load{Cores: 1000, Used: 300, Spare: 700}
	if n.leadership.Load().Leads > 1 && !n.c.calm {
		load.Used, load.Spare = 1000, 0
	}
	if n.leadership.Processor.Add(hosting.Sample{Load: load}) && n.stored != nil {
		n.workIn(0)
	}
	n.after(measureEvery, n.measure)
}

// appendLed appends the shard of a replica if that leads it. Each costs a tenth of a core.
func (s *hosted) appendLed(to []*hosting.Led) []*hosting.Led {
	if led := hosting.LedBy(s.replica, s.shard, 0.1); led != nil {
		return append(to, led)
	}
	return to
}

// decideLeaders lets the node give shards to other leaders.
func (n *node) decideLeaders(now wire.Time, led []*hosting.Led) {
	for _, m := range n.leadership.Decide(now, &n.duties, n.stored, led) {
		switch {
		case m.ByLoad():
			n.c.situations[leadersSpread]++
		case m.Why == hosting.Bootstrap:
			n.c.situations[leadersGathered]++
		default:
			n.c.situations[leadersPlaced]++
		}
	}
}
