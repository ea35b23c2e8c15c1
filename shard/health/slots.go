package health

import (
	"cmp"
	"time"

	"github.com/anodekv/anode/shard/admin"
)

// moveStalls is how long a move may wait before that is a problem. Its target may take the slots of
// other shards first, or wait until old keys are deleted.
const moveStalls = 2 * time.Minute

// ofSlots returns the problem that a shard does not know its hash slots, or cannot move them.
func (s *diagnosis) ofSlots() (p admin.Problem) {
	switch {
	case s.Slots.Reclaiming && s.Presence.Led:
		p = s.problem(admin.CauseReclaiming, admin.Failure, "after a loss of data, the shard must ask all other shards which hash slots are its own, and does not "+
			"serve yet: start their nodes, and accept their losses with `anode recover`; `anode status` shows which do not serve")
		if p.Resolved = "the shard knows its hash slots"; s.SlotsWaited < electionTime {
			p.Severity = admin.Passing
		}
	case s.Role.Serving && !s.changing() && s.SlotsWaited >= moveStalls:
		p = s.problem(admin.CauseMoveWaits, admin.Warning, "the move of hash slots stands still: %s; `anode rebalance --cancel` ends the plan",
			cmp.Or(s.Slots.Waits, "no attempt gets further than the ones before"))
		p.Resolved = "the move of hash slots no longer stands still"
	default:
		return admin.Problem{}
	}
	p.Since = s.now.Add(-s.SlotsWaited).Round(time.Second)
	return p
}

// unlessUnused softens the problem that a new shard does not serve yet. No client needs the shard,
// and all of its nodes would be unready at once.
func (s *diagnosis) unlessUnused(p admin.Problem) admin.Problem {
	switch {
	case !s.Unused || p.Cause != admin.CauseForming && p.Cause != admin.CauseElecting:
	case s.now.Sub(p.Since) < electionTime:
		return admin.Problem{}
	default:
		p.Severity = admin.Warning
	}
	return p
}
