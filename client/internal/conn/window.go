package conn

import (
	"math"

	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
)

const (
	// WindowCalls is the window of a lane of small calls. More would only wait at the shard, where
	// they take memory and hold locks.
	WindowCalls = 1024
	// unitTime is how long a unit takes on the slowest link that is worth a window.
	unitTime = 1000 * times.PerByte
	// growth is the part by which a window grows in a round trip.
	growth = 4
	// overdueWindows bounds the overdue calls of a lane, as a multiple of its largest window.
	overdueWindows = 3
	// never is longer than any call takes, and leaves room for additions.
	never wire.Duration = math.MaxInt64 / 2
)

// bounds are the settings of a window.
type bounds struct {
	// The limit begins at first, and stays between the other two. All are in units.
	least, first, most int
	// delay is how much longer than the fastest call of its lane a call should take at most.
	delay wire.Duration
	// overdue is the time after which a call probably waits for a lock or an outage, and is no load
	// any more.
	overdue wire.Duration
}

// boundsOf returns the settings for a lane.
func boundsOf(t traits) bounds {
	switch {
	case t.purpose == awaitsIteration: // an eighth of what a leader keeps
		return bounds{512, 512, 512, never, never}
	case t.purpose == awaitsChanges: // what the smallest leader keeps
		return bounds{4096, 4096, 4096, never, never}
	case t.size == small, t.size == medium && t.class == coordinator.ClassRead:
		return bounds{WindowCalls, WindowCalls, WindowCalls, never, times.SlowCall}
	case t.size == wide:
		return bounds{32, 128, 4096, times.WideDelay, times.CallOverdue}
	case t.size == medium:
		return bounds{32, 256, 2048, times.SlowCall, times.CallOverdue}
	}
	return bounds{32, 256, 8192, times.SlowCall, times.CallOverdue}
}

// window bounds the cost of the calls that are under way in a lane. They fill the queues of the
// link and of the shard, together with those of other lanes and clients. So the limit follows the
// time that calls take, like the congestion window of TCP.
type window struct {
	bounds bounds
	limit  int
	// used is the cost of the calls in the window, and overdue that of calls which have left it
	// without an answer.
	used, overdue int

	// unqueued is the time of its calls. A wide window is itself a steady queue, so it rises only
	// while the limit is at its least.
	unqueued rtt.Unqueued
	cutAt    wire.Time // when the limit was last halved
	// overtaker is the latest start of a call that was fast. Earlier ones that are still under way
	// are not slow because of load.
	overtaker wire.Time
}

func newWindow(b bounds) window { return window{bounds: b, limit: b.first} }

// hasRoom reports whether a call may start. Its cost does not matter, so the largest one fits, too.
func (w *window) hasRoom() bool {
	return w.used < w.limit && w.overdue < overdueWindows*w.bounds.most
}

// succeeded takes the time of a call that is about to leave.
func (w *window) succeeded(now wire.Time, k *Call) {
	if w.bounds.delay == never { // its limit is fixed
		w.overtaker = max(w.overtaker, k.started)
		return
	}
	took := now.Sub(k.started)
	if w.limit == w.bounds.least && k.started >= w.cutAt {
		w.unqueued.Add(now, took)
	} else {
		w.unqueued.Lower(took)
	}
	if took-w.unqueued.Time() >= w.bounds.delay/2 {
		return
	}
	w.overtaker = max(w.overtaker, k.started)
	if 2*w.used >= w.limit {
		w.limit = min(w.limit+max(1, k.cost/growth), w.bounds.most)
	}
}

// leave removes a call. Slow calls that were under way together halve the limit once.
func (w *window) leave(now wire.Time, k *Call) {
	if now.Sub(k.started)-w.unqueued.Time() > w.bounds.delay && k.started >= max(w.cutAt, w.overtaker) {
		w.limit = max(w.limit/2, w.bounds.least)
		w.cutAt = now
	}
	w.used -= k.cost
}

// isOverdue reports whether a call should leave the window although it is still under way.
func (w *window) isOverdue(now wire.Time, k *Call) bool {
	took := now.Sub(k.started)
	if k.started < w.overtaker && w.bounds.overdue != never {
		return took >= times.SlowCall
	}
	return took >= w.bounds.overdue+wire.Duration(k.cost-1)*unitTime
}
