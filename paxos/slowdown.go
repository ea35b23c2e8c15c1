package paxos

import "github.com/anodekv/anode/paxos/times"

// A member that lags may slow its group down to a quarter of the rate that the log had before. If
// it needs more, an operator is told.
//
// Without room in an archive the leader slows down as far as it must. All that the member misses
// has to fit into memory then, so that even a fast one might never catch up otherwise.

const maxSlowdown = 4

// slowdown measures the rate of a leader's log, and bounds how much it is reduced.
type slowdown struct {
	// usual is the rate in bytes for each nanosecond. Periods with delays can only raise it.
	usual float64
	// These describe the present period.
	began   Time
	bytes   int
	delayed bool
}

// logged counts an entry, and whether the next one has to wait.
func (s *slowdown) logged(now Time, bytes int, delayed bool) {
	if length := now.Sub(s.began); length >= times.RatePeriod {
		rate := float64(s.bytes) / float64(length)
		if s.delayed {
			rate = max(rate, s.usual)
		}
		*s = slowdown{usual: rate, began: now}
	}
	s.bytes, s.delayed = s.bytes+bytes, s.delayed || delayed
}

// exceeded reports whether a pace, in nanoseconds for each byte, is slower than the bound.
func (s *slowdown) exceeded(pace float64) bool { return pace*s.usual > maxSlowdown }

// bounded limits the time that the leader takes for an entry of so many bytes.
func (t *tracker) bounded(delay Duration, bytes int) Duration {
	if s := &t.throttle.slowdown; t.archiveRoom() > 0 && s.exceeded(float64(delay)/float64(bytes)) {
		return Duration(maxSlowdown * float64(bytes) / s.usual)
	}
	return delay
}

// noteOutrun records whether the receiver of a snapshot needs more than the bound, or has lost the
// entries after it. That holds until no receiver is left: each new attempt looks good at first.
func (t *tracker) noteOutrun(now Time, log *oplog) {
	waits := false
	for r := range t.all {
		if p := &t.all[r].pin; p.stage != caughtUp && now < p.until {
			if waits = true; !p.holds(now, log) || t.throttle.slowdown.exceeded(t.throttle.pace) {
				t.throttle.outrun = true
			}
		}
	}
	t.throttle.outrun = t.throttle.outrun && waits
}

func (t *tracker) outrun() bool { return t.throttle.outrun }
