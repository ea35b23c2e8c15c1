package engine

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
)

// driftDivisor is the divisor of the passed time by which the wall clocks and the boot-time
// clock may drift apart. The steady clock follows the wall clocks at that rate.
const driftDivisor = 16

// steadyClock continues the shard's steady clock (see package participant) with the boot-time
// clock. So a leader notices the steps of the wall clocks, also those during its election.
type steadyClock struct {
	// The steady clock showed time when the boot-time clock showed at. If time is 0, this replica
	// has seen no fresh entry since it started, and trusts the wall clocks.
	time txn.Timestamp
	at   wire.Time
	// under is the shift that the state had when time was last known.
	under txn.Timestamp
	// leads means that shift is that of the last step in this leader's log or queue.
	leads bool
	shift txn.Timestamp
}

// compare compares the wall clocks with the steady clock. It returns true if they have stepped.
func (c *steadyClock) compare(now wire.Time, wall txn.Timestamp) (stepped bool) {
	passed := txn.Timestamp(max(now.Sub(c.at), 0))
	c.time, c.at = c.time+passed, now
	off, drift := wall-c.shift-c.time, passed/driftDivisor
	if max(off, -off) <= times.LeastStep+drift {
		c.time += min(max(off, -drift), drift)
		return false
	}
	if c.shift += off; max(c.shift, -c.shift) <= times.LeastStep {
		c.shift = 0 // the step undoes the earlier ones, and the rest is an error of measurement
	}
	c.time = wall - c.shift
	return true
}

// watch makes a leader log the steps of the wall clocks. It runs before the core makes entries.
func (c *steadyClock) watch(now wire.Time, core *paxos.Core, state *participant.State) {
	wall := txn.Timestamp(core.Wall(now))
	if !c.leads {
		var last txn.Timestamp
		last, c.shift = state.Steady()
		// A leader may have taken a long delay for a step. To count from before that step would
		// undo it, and end the keys that were written since too early.
		if c.leads = true; c.time == 0 || c.under != c.shift {
			// A clock that is behind the log says nothing about the time that has passed since. If
			// fewer than a majority are, another one counts.
			trusted := wall
			if wall-c.shift < last-times.LeastStep {
				trusted = txn.Timestamp(core.LatestWall(now))
			}
			c.time, c.at, c.under = max(trusted-c.shift, last), now, c.shift
		}
	}
	if c.compare(now, wall) {
		core.LogStep(int64(c.shift))
	}
}

// follow reads the steady clock from the last entry, unless that is old.
func (c *steadyClock) follow(now wire.Time, core *paxos.Core, state *participant.State) {
	last, shift := state.Steady()
	if c.leads {
		c.under = shift
	} else if core.Shows(now, int64(last+shift), times.FreshWithin) {
		c.time, c.at, c.under = last, now, shift
	}
}

// applyBatch applies an entry to a state.
func applyBatch(s *participant.State, op wire.Op, b *paxos.Batch, decoded []participant.Command) []participant.Result {
	proposed := txn.Timestamp(b.Proposed)
	if b.Stepped {
		s.Step(proposed, txn.Timestamp(b.Shift))
	}
	if b.Backdated { // an earlier time would count as a step of the wall clocks
		last, shift := s.Steady()
		proposed = max(proposed, last+shift)
	}
	return s.Apply(op, proposed, b.Commands, decoded)
}

// ClockAhead returns the shard's clock, and by how much it is ahead of the shard's wall clocks. A
// follower knows too few of them. It returns 0 for the latter unless the last entry agrees.
func (e *Engine) ClockAhead(now wire.Time) (clock txn.Timestamp, by wire.Duration) {
	clock, wall := e.state.Clock(), txn.Timestamp(e.core.Wall(now))
	if wall == 0 || e.leader.Wall() == 0 && e.state.Undated() < clock {
		return clock, 0
	}
	return clock, wire.Duration(max(clock-wall, 0))
}
