package conn

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/batch"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
)

const (
	// startCalls is the number of waiting calls of a lane that are sent together. The shard works
	// on them while the client prepares the next ones.
	startCalls = 256
	// iterationCost is the cost of large calls after which an iteration starts no further one. To
	// copy and encrypt them takes about a millisecond, during which answers and small calls wait.
	iterationCost = 1024
	// maxWaiting bounds the calls that wait in a lane.
	maxWaiting = 1 << 16
)

// admission decides when calls are passed to the coordinator, by one rule: a call waits only behind
// calls of its own kind and size, at the shards that it needs. Those form a lane. It starts its
// calls in order, while its window has room for their bytes.
//
// Lanes share no budget. So no shard uses up what others need, small calls pass large ones, and
// large ones do not starve. A call for several shards waits once in the lane of each that is full,
// and holds nothing meanwhile. So does a commit in the lane of a shard that is down.
type admission struct {
	coord *batch.Coordinator
	lanes map[laneID]*lane
	// recent is the lane that was looked up last. Calls of one kind mostly come together.
	recent *lane
	// crowded has each lane with waiting calls, and some that have had them. waiting counts those
	// calls.
	crowded []*lane
	waiting int
	// inWindows has the running calls that are not overdue. reviewAt is when to look at them.
	inWindows callList
	reviewAt  wire.Time
	spent     int // of iterationCost
}

type laneID struct {
	shard wire.ShardID
	traits
}

type lane struct {
	laneID
	window
	waiting callList
	listed  bool // in crowded
}

// place is the state of a call's admission.
type place struct {
	// claims has one element for each of its shards. Once it runs, it counts in all that are left.
	claims  []claim
	waitsIn *lane
	started wire.Time // when it was passed to the coordinator; before that, when it began to wait
	overdue bool
}

type claim struct {
	*lane
	passed bool // the call has waited in the lane until that had room
}

// add takes a new call. It returns the lane in which the call waits, or nil if it must start.
func (a *admission) add(now wire.Time, k *Call) (full *lane) {
	k.place = place{claims: k.claims[:0], started: now}
	for _, shard := range k.shards {
		k.claims = append(k.claims, claim{lane: a.lane(laneID{shard, k.traits})})
	}
	full = a.obstacle(now, k)
	if full == nil {
		a.admit(now, k)
	} else {
		a.wait(k, full)
	}
	return full
}

func (a *admission) lane(id laneID) *lane {
	if a.recent != nil && a.recent.laneID == id {
		return a.recent
	}
	l := a.lanes[id]
	if l == nil {
		l = &lane{laneID: id, window: newWindow(boundsOf(id.traits))}
		a.lanes[id] = l
	}
	a.recent = l
	return l
}

// obstacle returns a lane in which a call must wait, or nil.
func (a *admission) obstacle(now wire.Time, k *Call) *lane {
	if len(k.claims) == 0 {
		return nil
	}
	for _, c := range k.claims {
		if !c.passed && (c.waiting.len > 0 || !a.isOpen(now, c.lane)) {
			return c.lane
		}
	}
	if cause, down := a.outage(now, k); down {
		return k.claimAt(cause.Group).lane
	}
	if at, ok := a.coord.MakeRoom(now, k.class, k.shards); !ok {
		return k.claimAt(at).lane
	}
	return nil
}

// outage returns why a call must wait for a shard that is down, if it would hold locks or a turn at
// its other shards meanwhile.
func (a *admission) outage(now wire.Time, k *Call) (coordinator.Cause, bool) {
	if !k.several || k.class == coordinator.ClassRead && k.kind != Turn {
		return coordinator.Cause{}, false
	}
	return a.coord.Down(now, k.class, k.shards...)
}

// claimAt returns a claim of a call that has not started.
func (k *Call) claimAt(shard wire.ShardID) *claim { return &k.claims[slices.Index(k.shards, shard)] }

// isOpen reports whether the first call of a lane may go.
func (a *admission) isOpen(now wire.Time, l *lane) bool {
	if l.size >= large && a.spent >= iterationCost {
		return false
	}
	if l.purpose == beginsUpdate && a.waiting > 0 {
		// While commits wait, further reads would only become outdated.
		commits := a.lanes[laneID{l.shard, traits{coordinator.ClassWrite, continues, small, l.several}}]
		if commits != nil && commits.waiting.len > 0 {
			return false
		}
	}
	return l.hasRoom()
}

func (a *admission) wait(k *Call, l *lane) {
	k.stage = waiting
	k.waitsIn = l
	l.waiting.push(k)
	a.waiting++
	if !l.listed {
		l.listed = true
		a.crowded = append(a.crowded, l)
	}
}

func (a *admission) stopWaiting(k *Call) {
	k.waitsIn.waiting.remove(k)
	a.waiting--
}

// admit counts a call that starts.
func (a *admission) admit(now wire.Time, k *Call) {
	k.stage = running
	k.started = now
	for _, c := range k.claims {
		c.used += k.cost
	}
	if k.size >= large {
		a.spent += k.cost
	}
	a.inWindows.push(k)
	a.confine(now, k, times.DownAfter)
}

// remove forgets a call that has been running.
func (a *admission) remove(now wire.Time, k *Call, succeeded bool) {
	if k.overdue {
		k.claims[0].overdue -= k.cost
		return
	}
	a.inWindows.remove(k)
	for _, c := range k.claims {
		if succeeded {
			c.succeeded(now, k)
		}
		c.leave(now, k)
	}
}

// startWaiting starts some of the waiting calls that have room. It reports whether any has moved.
func (a *admission) startWaiting(now wire.Time, start func(wire.Time, *Call)) (moved bool) {
	if now >= a.reviewAt {
		a.review(now)
	}
	for _, l := range a.crowded {
		for n := 0; n < startCalls && l.waiting.len > 0 && a.isOpen(now, l); n++ {
			k := l.waiting.first
			k.claimAt(l.shard).passed = true
			next := a.obstacle(now, k)
			if next == l {
				break
			}
			moved = true
			a.stopWaiting(k)
			if next != nil {
				a.wait(k, next)
				continue
			}
			a.admit(now, k)
			start(now, k)
		}
	}
	a.crowded = slices.DeleteFunc(a.crowded, func(l *lane) bool {
		l.listed = l.waiting.len > 0
		return !l.listed
	})
	return moved
}

// endIteration reports whether large calls may wait only for the next iteration. Another lane is
// first then.
func (a *admission) endIteration() (more bool) {
	if a.spent == 0 {
		return false
	}
	more = a.spent >= iterationCost && a.waiting > 0
	if more {
		first := a.crowded[0]
		a.crowded = append(slices.Delete(a.crowded, 0, 1), first)
	}
	a.spent = 0
	return more
}

// review frees the windows of the calls that are no load for them.
func (a *admission) review(now wire.Time) {
	a.reviewAt = now.Add(times.SlowCall)
	for range a.inWindows.len {
		k := a.inWindows.pop()
		k.overdue = slices.ContainsFunc(k.claims, func(c claim) bool { return c.isOverdue(now, k) })
		if k.overdue {
			a.confine(now, k, 0)
			k.claims[0].leave(now, k)
			k.claims[0].overdue += k.cost
		} else {
			a.confine(now, k, times.DownAfter)
			a.inWindows.push(k)
		}
	}
}

// confine lets a running call count only at the shard that has been silent for the longest time, if
// that is long enough. The call waits for that shard, and must not fill the lanes of the others.
func (a *admission) confine(now wire.Time, k *Call, enough wire.Duration) {
	if len(k.claims) < 2 {
		return
	}
	silence := func(c claim) wire.Duration {
		if c.shard == noShard {
			return never
		}
		return a.coord.StuckAt(now, c.shard)
	}
	worst := slices.MaxFunc(k.claims, func(x, y claim) int { return cmp.Compare(silence(x), silence(y)) })
	if silence(worst) < enough {
		return
	}
	for _, c := range k.claims {
		if c != worst {
			c.used -= k.cost
		}
	}
	k.claims = append(k.claims[:0], worst)
}
