package replica

import "time"

const (
	// busyPeriod is the time over which [Busy.Share] is measured, at least.
	busyPeriod = 250 * time.Millisecond
	// lastingTime is about the time over which [Busy.Lasting] is averaged.
	lastingTime = time.Minute
	// idleBelow is the share below which a replica has time for background work.
	idleBelow = 1.0 / 3
	// fullAbove is the share above which datagrams queue up for it.
	fullAbove = 2.0 / 3
)

// Busy says how busy a replica's loop is. It uses at most one core.
type Busy struct {
	// Share is the part of the recent past in which the loop did not wait for datagrams.
	Share float64
	// Lasting is its average over about a minute.
	Lasting float64
}

// busyMeter measures a [Busy].
type busyMeter struct {
	Busy
	began, worked time.Duration // of this period
}

// add counts an iteration, and reports whether it has ended a period.
func (m *busyMeter) add(from, to time.Duration) bool {
	m.worked += to - from
	length := to - m.began
	if length < busyPeriod {
		return false
	}
	m.Share = m.worked.Seconds() / length.Seconds()
	m.Lasting += (m.Share - m.Lasting) * min(1, length.Seconds()/lastingTime.Seconds())
	m.began, m.worked = to, 0
	return true
}

// worked records the time of an iteration, counted from the start of the loop.
func (l *Loop) worked(from, to time.Duration) {
	if ended := l.busy.add(from, to); ended {
		l.replica.engine.SetIdle(l.busy.Share < idleBelow)
	}
}

// Busy returns how busy the replica is. Call it within [Loop.Do].
func (l *Loop) Busy() Busy { return l.busy.Busy }
