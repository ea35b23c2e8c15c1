package replica

import (
	"time"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// busyPeriod is the time over which [Busy.Share] is measured, at least.
	busyPeriod = 250 * time.Millisecond
	// lastingTime is about the time over which [Busy.Lasting] is averaged.
	lastingTime = time.Minute
	// idleBelow is the share below which a loop has time for background work.
	idleBelow = 1.0 / 3
	// fullAbove is the share above which datagrams queue up for it.
	fullAbove = 2.0 / 3
)

// Busy says how busy a replica is. It uses at most one core.
type Busy struct {
	// Share is the part of the recent past in which its loop worked for it.
	Share float64
	// Lasting is its average over about a minute.
	Lasting float64
	// Loop is the part of the recent past in which its loop worked for any replica.
	Loop float64
	// ForClients is Share if the replica has had requests in that time, and otherwise 0. On a busy
	// machine even the heartbeats of an idle replica seem to take long.
	ForClients float64
}

// busyMeter measures the part of the time in which a loop does not wait for datagrams.
type busyMeter struct {
	// share and length describe the last period.
	share  float64
	length time.Duration
	// began and worked describe the present one.
	began  time.Duration // see processStart
	worked time.Duration
}

// add counts an iteration, and reports whether it has ended a period.
func (m *busyMeter) add(from, to time.Duration) bool {
	m.worked += to - from
	length := to - m.began
	if length < busyPeriod {
		return false
	}
	*m = busyMeter{share: m.worked.Seconds() / length.Seconds(), length: length, began: to}
	return true
}

// taskMeter measures the [Busy] of a task.
type taskMeter struct {
	Busy
	// These describe the present period of its loop. blocked: a step was long, or might have been.
	worked  time.Duration
	blocked bool
	called  bool // a request has arrived
}

// count counts a step. One in which the whole process has stood still, as under a quota, is no
// fault of its replica.
func (t *Task) count(took time.Duration, called bool) {
	t.busy.worked, t.busy.called = t.busy.worked+took, t.busy.called || called
	if took > longStep && time.Duration(t.loops.processorTime()-t.replica.processor.used) > longStep {
		t.busy.blocked = true
	}
}

// endPeriod gives the task its part of the loop's share. all is the time of all steps.
func (m *taskMeter) endPeriod(loop *busyMeter, all time.Duration) {
	m.Loop, m.Share = loop.share, loop.share*float64(m.worked)/float64(max(all, 1))
	m.Lasting += (m.Share - m.Lasting) * min(1, loop.length.Seconds()/lastingTime.Seconds())
	m.ForClients = 0
	if m.called {
		m.ForClients = m.Share
	}
	m.worked, m.blocked, m.called = 0, false, false
}

// endPeriod tells the replicas how busy their loop is, and regroups them.
func (l *loop) endPeriod() {
	all, blocked := time.Duration(0), false
	for _, t := range l.tasks {
		all, blocked = all+t.busy.worked, blocked || t.busy.blocked
	}
	for _, t := range l.tasks {
		t.busy.endPeriod(&l.busy, all)
		t.replica.engine.SetIdle(l.busy.share < idleBelow)
	}
	if len(l.tasks) > 0 {
		l.all.regroup(l, blocked)
	}
}

// reportBusy tells the fitness of a replica in a full loop that its own queue delays it.
func (t *Task) reportBusy(now wire.Time) {
	if t.busy.Loop > fullAbove {
		t.replica.fitness.Busy(now)
	}
}

// Busy returns how busy the replica is. Call it within [Task.Do].
func (t *Task) Busy() Busy { return t.busy.Busy }
