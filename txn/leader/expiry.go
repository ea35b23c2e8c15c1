package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// Expiry. When a key is certainly due by the wall clocks of the shard, the leader proposes a Sweep.
// The key keeps its value until that is applied.

// sweepDeadline returns when to search for keys that are due, and false if there is no need.
func (l *Leader) sweepDeadline() (wire.Time, bool) {
	at, awaited, ok := l.order.NextSweep()
	if !ok || l.role != leading || l.mover.Ending() {
		return 0, false
	}
	if awaited {
		return max(at, l.now), true
	}
	first, ok := l.state.NextExpiry()
	return max(at, l.now.Add(min(wire.Duration(first-(l.wall()-l.WallError)), times.LongestSweepWait))), ok
}

// sweep proposes a Sweep if that would delete a key. It reports whether it has searched.
func (l *Leader) sweep() bool {
	if at, ok := l.sweepDeadline(); !ok || at > l.now {
		return false
	}
	until := l.wall() - l.WallError
	work, spared := l.order.PlanSweep(l.now, until)
	if work == nil {
		return true
	}
	m := twopc.Sweep{Until: until, Shift: l.state.Store().Shift()}
	if (participant.Locks{Reader: l.state}).NamesSwept() {
		var keys [][]byte
		for i := range work.Writes {
			keys = append(keys, work.Writes[i].Key)
		}
		m.Only = string(wire.AppendValue(nil, &keys))
	} else if len(spared) > 0 {
		m.Spared = string(wire.AppendValue(nil, &spared))
	}
	r := l.proposeOwn(wire.KindSweep, twopc.SweepBody.Append(nil, &m)) // no other one is in flight
	r.order.Kind, r.order.Work = wire.KindSweep, work
	l.order.Logged(l.now, &r.order, false)
	return true
}
