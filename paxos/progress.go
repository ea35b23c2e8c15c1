package paxos

import (
	"cmp"
	"math"

	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
)

// The progress of followers. A leader sends each new entry to all followers, once. The tracker
// decides what a follower gets besides, and what the leader does for it in the meantime:
//
//	state        it is sent                         a leader whose log has become long
//	in step      entries that are overdue           runs at full speed
//	repairing    entries, a burst for each request  is throttled
//	with a pin   a snapshot, in the same way        keeps the log within a budget
//
// Unlike in Raft, the follower asks for what it lacks, and new entries never stop. So
// [tracker.repairing] derives the state from what the follower has asked for recently. It counts a
// follower that lacks less than a burst as in step.
//
// This file has what followers report, catchup.go what they are sent, and throttle.go and pin.go
// what is kept for them. No safety property depends on the last three.

// tracker has the progress of all other replicas in one view. A voter uses it, too, when it sends
// its log to a new leader.
type tracker struct {
	// patience is for how much longer the log is kept for a silent follower, see patience.go.
	patience Duration
	// absenceRoom bounds the log that is kept for members that are away, see absence.go.
	absenceRoom int
	archive     Archive

	members *members
	timing  *Timing
	limits  *Limits

	all        []progress   // by replica
	quorumTrip rtt.Estimate // see measureQuorum
	throttle   throttle
}

// progress is what a leader knows about one follower.
type progress struct {
	// known: the follower has acknowledged something, so its status is Normal in this view.
	known bool
	// acked is the op up to which the follower holds all entries. Invariant: acked <= last.
	acked Op
	heard Time

	// These are from its echoes. echoed is the highest nonce. Before the first one its disk counts
	// with nothing. diskAsAcked: its acknowledgements count, because it has no disk or has waited
	// for it.
	echoed      uint64
	roundTrip   rtt.Estimate
	memoryLimit int64
	level       wire.Level
	diskOp      Op
	diskAsAcked bool
	room, later int64

	verdict verdict

	sending
	pin pin // outlasts views and incarnations
}

func newTracker(m *members, cfg *Config) tracker {
	return tracker{archive: cfg.Archive, members: m, timing: &cfg.Timing, limits: &cfg.Limits, all: make([]progress, m.size())}
}

// reset begins another view, in which all replicas count as heard at a time.
func (t *tracker) reset(heard Time) {
	for r := range t.all {
		t.all[r] = progress{heard: heard, pin: t.all[r].pin}
	}
	t.quorumTrip, t.throttle = rtt.Estimate{}, throttle{entries: t.throttle.entries}
}

// forget removes what an earlier incarnation of a replica has acknowledged.
func (t *tracker) forget(r ReplicaID) {
	p := &t.all[r]
	p.pin.snapshot = 0 // it has lost what it has received
	*p = progress{heard: p.heard, memoryLimit: p.memoryLimit, roundTrip: p.roundTrip, pin: p.pin}
}

// addReader begins the progress of a replica that copies chosen entries. Its number is above those
// of the members, and at most one above the last.
func (t *tracker) addReader(r ReplicaID) {
	if int(r) == len(t.all) {
		t.all = append(t.all, progress{})
	}
	t.all[r] = progress{}
}

// keepCounts takes over what a tracker of other members has counted, and its room.
func (t *tracker) keepCounts(old *tracker) {
	t.throttle.entries, t.absenceRoom = old.throttle.entries, old.absenceRoom
}

// hear records that a follower is alive.
func (t *tracker) hear(now Time, r ReplicaID) { t.all[r].heard = now }

func (t *tracker) heard(r ReplicaID) Time { return t.all[r].heard }

// reachable reports whether a follower was heard within an election timeout.
func (t *tracker) reachable(now Time, r ReplicaID) bool {
	return now.Sub(t.all[r].heard) <= t.timing.Election
}

func (t *tracker) allReachable(now Time) bool {
	return t.members.allOthers(func(r ReplicaID) bool { return t.reachable(now, r) })
}

// ack records that a follower holds the log up to op, and reports whether that is new.
func (t *tracker) ack(now Time, r ReplicaID, op Op, log *oplog) bool {
	p := &t.all[r]
	if p.known && op <= p.acked {
		return false
	}
	p.known, p.acked = true, op
	t.resendAfter(now, p, t.timing.Retransmit)
	t.arrived(now, p, log)
	t.followPin(now, p, log)
	return true
}

// echo records the answer to a heartbeat that was sent at a time, or at an unknown one if that is
// 0. The first answer measures the round trip. A very late one shows a pause, and no distance.
//
// Each heartbeat has a nonce, so its echo is not ambiguous, and both processes handle it.
// Acknowledgements would be poor samples: a follower's offload sends them sooner than its process,
// the leader's offload hides them, and they may answer a resent entry.
func (t *tracker) echo(now Time, r ReplicaID, e *Echo, sent Time, last Op) {
	p := &t.all[r]
	if took := now.Sub(sent); e.Nonce > p.echoed && sent != 0 && took <= t.timing.RetransmitMax {
		p.roundTrip.Add(took)
	}
	p.echoed, p.memoryLimit, p.level = max(p.echoed, e.Nonce), e.MemoryLimit, e.Level
	p.diskOp, p.diskAsAcked = max(p.diskOp, min(e.OnDisk, last)), !e.Async
	p.room, p.later = e.DiskRoom, e.LaterRoom
	t.measureQuorum(now)
}

// measureQuorum finds the round trip in which f followers answer: that of the farthest among the f
// nearest that are reachable.
func (t *tracker) measureQuorum(now Time) {
	live := func(r ReplicaID) bool { return t.all[r].echoed > 0 && t.reachable(now, r) }
	nearest := t.members.bestFollowers(func(a, b ReplicaID) bool { return live(a) && (!live(b) || t.nearer(a, b)) })
	if n := len(nearest); n > 0 && live(nearest[n-1]) {
		t.quorumTrip = t.all[nearest[n-1]].roundTrip
	}
}

// roundTrip returns the time in which f followers answer.
func (t *tracker) roundTrip() *rtt.Estimate { return &t.quorumTrip }

// nearer reports whether follower a is known to answer sooner than b.
func (t *tracker) nearer(a, b ReplicaID) bool {
	return t.all[a].echoed > 0 && t.all[a].roundTrip.Smoothed() < t.all[b].roundTrip.Smoothed()
}

// answered reports whether all reachable followers have echoed a heartbeat, and none has
// acknowledged more than the heartbeat claimed.
func (t *tracker) answered(now Time, nonce uint64, claims []Op) bool {
	return t.members.allOthers(func(r ReplicaID) bool {
		return (t.all[r].echoed == nonce || !t.reachable(now, r)) && t.all[r].acked == claims[r]
	})
}

func (t *tracker) known(r ReplicaID) bool { return t.all[r].known }

func (t *tracker) acked(r ReplicaID) Op { return t.all[r].acked }

func (t *tracker) level(r ReplicaID) wire.Level { return t.all[r].level }

func (t *tracker) memoryLimit(r ReplicaID) int64 { return t.all[r].memoryLimit }

func (t *tracker) hasEchoed(r ReplicaID) bool { return t.all[r].echoed > 0 }

// room and laterRoom return what a follower has reported of its disk, or no limit.
func (t *tracker) room(r ReplicaID) int64 { return cmp.Or(max(t.all[r].room, 0), math.MaxInt64) }

func (t *tracker) laterRoom(r ReplicaID) int64 { return cmp.Or(max(t.all[r].later, 0), math.MaxInt64) }

// onDisk returns the last op that a follower counts towards the disk op.
func (t *tracker) onDisk(r ReplicaID) Op {
	if t.all[r].diskAsAcked {
		return t.all[r].acked
	}
	return t.all[r].diskOp
}
