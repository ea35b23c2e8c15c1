package batch

import (
	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// The load of a client: its callers, round trips and conflicts. They decide whether sharing pays.

const (
	// busyCallers is the number of callers from which on a client is busy.
	busyCallers = 8
	// defaultMaxConflicts is the default of [Config.MaxConflicts].
	defaultMaxConflicts = 0.05
)

// roundTrip estimates how long the answer to a request takes.
type roundTrip struct{ rtt.Estimate }

// add adds a sample. One slow call changes little.
func (r *roundTrip) add(d wire.Duration) {
	if usual := r.Smoothed(); usual > 0 {
		d = min(d, 4*usual)
	}
	r.Add(d)
}

// load measures how busy the client is. Time is cut into periods of two round trips. A call counts
// as under way in the period in which it is sent, and in the next one. After that it is slow: it
// waits for a lock or for a shard that is down.
type load struct {
	period uint64
	endsAt wire.Time
	// underway and callers are for this period and for the one before. callers is the highest
	// number of calls that were under way or in a queue at once.
	underway, callers [2]int

	roundTrip roundTrip // of all calls
	conflicts conflictRate
	skips     skipRate
	// maxConflicts is that of the Config.
	maxConflicts float64
}

// conflictRate is the recent share of commits that have met a conflict.
type conflictRate float64

func (r *conflictRate) add(conflict bool) {
	const weight = 1.0 / 256
	if *r *= 1 - weight; conflict {
		*r += weight
	}
}

// skipRate is the recent share of shared reads of which a key was skipped.
type skipRate float64

func (r *skipRate) add(skipped bool) {
	const weight = 1.0 / 64
	if *r *= 1 - weight; skipped {
		*r += weight
	}
}

// fade is for a call that is not shared. Only shared reads show skipped keys, and only commits show
// conflicts. So a rate could stay high for ever, whatever became of the contention. While that
// lasts, about one call in a hundred is shared.
func (l *load) fade() {
	l.skips *= 1 - 1.0/2048
	l.conflicts *= 1 - 1.0/8192
}

// contended reports whether sharing costs more than it saves. A skipped key costs less than a
// conflict.
func (l *load) contended() bool {
	return float64(l.conflicts) > l.maxConflicts || float64(l.skips) > 2*l.maxConflicts
}

// maxParts returns how many transactions may be merged into one. It has the conflicts of all of
// them, and two are merged until the keys count as contended.
func (l *load) maxParts() int {
	failing := 2 * l.maxConflicts
	if conflicts := float64(l.conflicts); conflicts*txn.MaxParts > failing {
		return int(failing / conflicts)
	}
	return txn.MaxParts
}

// advance begins new periods.
func (l *load) advance(now wire.Time) {
	length := max(times.LeastLoadPeriod, 2*l.roundTrip.Smoothed())
	switch {
	case now < l.endsAt:
	case now < l.endsAt.Add(length):
		l.period, l.endsAt = l.period+1, l.endsAt.Add(length)
		l.underway, l.callers = [2]int{0, l.underway[0]}, [2]int{0, l.callers[0]}
	default:
		l.period, l.endsAt = l.period+2, now.Add(length)
		l.underway, l.callers = [2]int{}, [2]int{}
	}
}

// begin counts a call as under way.
func (l *load) begin(k *call) {
	k.period = l.period
	l.underway[0]++
}

// end stops counting a call.
func (l *load) end(k *call) {
	if age := l.period - k.period; age < uint64(len(l.underway)) {
		l.underway[age]--
	}
	k.period = 0
}

func (l *load) active() int { return l.underway[0] + l.underway[1] }

// callers returns the recent number of callers.
func (c *Coordinator) callers() int {
	l := &c.load
	l.callers[0] = max(l.callers[0], l.active()+len(c.reads)+len(c.commits))
	return max(l.callers[0], l.callers[1])
}

func (c *Coordinator) busy() bool { return c.callers() >= busyCallers && !c.load.contended() }

// Busy reports whether there have been many callers lately. Then a new call is probably one of
// many, even if it is the only one now.
func (c *Coordinator) Busy(now wire.Time) bool {
	c.load.advance(now)
	return c.busy()
}
