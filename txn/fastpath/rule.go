package fastpath

import (
	"cmp"

	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// The choice of the path. The fast path saves one round trip between a leader and its followers.
// Under load the slow path takes fewer messages, because all clients share that round trip. So
// calls take the fast path while their time is spent on the network, and the slow path while it is
// spent in queues: of the client, of a host, of the leader, or for a key.
//
// The leader measures the round trip without queues, and names it in its answers. A client on a
// full machine could not, because all of its calls are slow.

const (
	// defaultTrips is the default of [Rule.Trips]. The slow path itself takes two.
	defaultTrips = 5
	// A Rule counts the calls that have waited, less the others, within these bounds. Above 1 it
	// chooses the slow path. So the first two calls decide, and later a few lost packets or lucky
	// calls change nothing.
	minQueued, maxQueued = -2, 10
)

// Rule chooses the path for one kind of calls of one client. It begins with the fast path.
type Rule struct {
	// Trips is after how many round trips a call counts as one that has waited. 0 is the default.
	Trips int
	// Reads means that the fast path can also save a validation, which pays at any distance.
	Reads bool

	queued int
	// nearest is the time without queues at the nearest shard. It learns from the calls of all.
	nearest rtt.Unqueued
	nearby  nearby
}

// Fast reports whether the next call should take the fast path.
func (r *Rule) Fast() bool { return r.queued <= 1 && r.nearby.left == 0 }

// isFar reports whether calls take long without any queue. A new client of a full cluster has seen
// nothing but queues.
func isFar(to *rtt.Unqueued) bool { return to.Time() >= times.FarTrip && to.Steady() }

// slack returns by how much calls on the two paths can differ without any queue.
func slack(saves wire.Duration) wire.Duration { return 2 * saves }

// limit returns how long a call may take for which the fast path saves some time.
func (r *Rule) limit(to *rtt.Unqueued, saves wire.Duration) wire.Duration {
	limit := wire.Duration(cmp.Or(r.Trips, defaultTrips)) * saves
	if r.Trips == 0 && isFar(to) {
		unqueued := rtt.AboutAsFast(to.Time(), slack(saves))
		if !r.Reads {
			unqueued = min(unqueued, rtt.Shares*saves)
		}
		return max(limit, unqueued)
	}
	return limit
}

// distanceTo returns the distance of a shard that is known to be far, or else that of the nearest
// one. So a far client need not learn it for each of many shards.
func (r *Rule) distanceTo(shard *rtt.Unqueued) *rtt.Unqueued {
	if isFar(shard) {
		return shard
	}
	return &r.nearest
}

// Within returns how long a follower of a shard may take: less than a read takes that falls back.
func (r *Rule) Within(shard *rtt.Unqueued, saves wire.Duration) wire.Duration {
	to := r.distanceTo(shard)
	return max(r.limit(to, saves)/2, to.Time()) + times.FollowerPatience
}

// Took records a commit, on either way.
func (r *Rule) Took(now wire.Time, d, saves wire.Duration) { r.count(now, &r.nearest, d, saves) }

// TookAt records a read, on either way. The caller keeps an estimate for each shard.
func (r *Rule) TookAt(now wire.Time, shard *rtt.Unqueued, d, saves wire.Duration) {
	shard.AddCall(now, d, slack(saves))
	r.count(now, r.distanceTo(shard), d, saves)
}

// TookCached records a read that the leader's kernel has answered, or could have, or a miss of its
// only client. It counts as one without a queue: the kernel answers only on the fast path, so the
// slow path would keep up the load that has led to it.
func (r *Rule) TookCached(now wire.Time, shard *rtt.Unqueued, d, saves wire.Duration) {
	shard.AddCall(now, d, slack(saves))
	r.nearest.AddCall(now, d, slack(saves))
	r.queued = max(r.queued-1, minQueued)
}

// count counts a call as queued if a distance does not explain its time.
func (r *Rule) count(now wire.Time, to *rtt.Unqueued, d, saves wire.Duration) {
	if !r.Fast() {
		r.nearby.tookSlowPath(d)
	}
	wasFar := isFar(&r.nearest)
	r.nearest.AddCall(now, d, slack(saves))
	if d > r.limit(to, saves) {
		r.queued = min(r.queued+1, maxQueued)
		return
	}
	if isFar(&r.nearest) && !wasFar { // the last calls have not waited
		r.queued = min(r.queued, 0)
	}
	r.queued = max(r.queued-1, minQueued)
}

// Failed records a commit that was voted down, which shows a queue for a key. On the fast path a
// failure is reported only when the disks have it. So at least the next commit, which is
// probably the retry, takes the slow path.
func (r *Rule) Failed() {
	if r.queued == minQueued {
		r.queued = 2
	} else { // it is no exception
		r.queued = maxQueued
	}
}

// Proposed records after which times the caller of a proposal had its answer, and the logs gave
// theirs. If they were nearly as fast, the time went to processors, or a follower is silent.
func (r *Rule) Proposed(answered, logged wire.Duration) {
	if saved := logged - answered; saved >= times.FarTrip && rtt.Shares*saved >= logged {
		return
	}
	if r.Trips == 0 && logged < times.FarTrip {
		r.nearby.proposed(answered)
	}
	if 4*logged < 5*answered {
		r.Failed()
	}
}

// MaxAhead is how many unapplied commands a leader searches before an early reply.
const MaxAhead = 64

// Full reports whether a leader has no room for early replies, and so offers none. They are a
// second packet for each command. Only if the leader is busy do a few unapplied commands show a
// queue.
func Full(unapplied int, busy bool) bool {
	return unapplied >= MaxAhead || busy && unapplied >= MaxAhead/8
}
