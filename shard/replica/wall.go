package replica

import "github.com/anodekv/anode/internal/wire"

// clockJump is the smallest change of the wall clock, against the boot-time clock, that is
// reported. NTP corrects much less at a time. A change of this size shows in reads of past
// versions.
const clockJump = int64(500 * wire.Millisecond)

// wall watches the wall clock. No promise depends on it: leases use the boot-time clock, and the
// log's clock follows the median of the members' wall clocks. But if half of the wall clocks are
// wrong, that median is wrong too, so an operator should know.
type wall struct {
	known bool
	ahead int64 // of the boot-time clock
}

// jumped returns by how much the wall clock was set since the last call, or 0.
func (w *wall) jumped(t Instant) (by wire.Duration) {
	ahead := t.Wall - int64(t.Now)
	if moved := ahead - w.ahead; w.known && (moved > clockJump || moved < -clockJump) {
		by = wire.Duration(moved)
	}
	w.known, w.ahead = true, ahead
	return by
}

// watchClock reports that the wall clock was set.
func (r *Replica) watchClock(t Instant) {
	by := r.wall.jumped(t)
	if by == 0 {
		return
	}
	r.counters.ClockSets++
	if r.cfg.ClockSet != nil {
		r.cfg.ClockSet(by)
	}
}
