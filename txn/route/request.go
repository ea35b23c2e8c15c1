package route

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Request is one request to one shard. The caller sets Kind, Shard and Body before it calls
// [Sender.Send] and does not change them afterwards: all copies of a request are equal.
type Request struct {
	Kind  wire.Kind
	Shard *Shard
	Body  []byte
	// Wait is how long the leader may keep the request on purpose.
	Wait wire.Duration
	// Held means that the answer may wait for the leader's disks. Then the first copy without an
	// answer is no reason to turn to another replica. The second one learns the cause.
	Held bool
	// Cause is the last obstacle that the request met.
	Cause Cause

	sentTo  wire.ReplicaID // receiver of the last copy
	sentAt  wire.Time      // of the last copy
	begun   wire.Time      // when the first copy was sent
	due     wire.Time      // when the next copy is to be sent
	number  uint64         // orders requests that are due at the same time
	timer   int            // index in Sender.timers, or noTimer
	inShard int            // index in Shard.requests
	// progress is that of its shard with its kind.
	progress *progress
	// rank numbers the reads, or the commands, to one shard. sentAfter is the highest rank when the
	// last copy was sent.
	rank, sentAfter uint64
	// tries counts the fruitless copies since the shard's view last changed. It determines the
	// back-off.
	tries int
	// outstanding counts the copies that no replica has refused.
	outstanding int
	// refusedAt is when a copy was last refused, if the request is [streamed].
	refusedAt wire.Time
	// refusedBy has a bit for each replica whose refusal was subtracted from outstanding.
	refusedBy uint16
	// toAll means that the last copy went to all replicas. Then any of them may be the leader.
	toAll bool
	// postponed means that the sender delays the next copy on purpose. The last one was refused.
	postponed bool
	// waitsAgain means that the leader has ended a wait for a lock. The next copy will probably
	// wait again, so only the one after it is answered.
	waitsAgain bool
	// missedSince is when the first copy has failed after the leader's last word about it, or 0.
	missedSince wire.Time
	// answered means that the leader has answered, perhaps provisionally.
	answered bool
	// excused means that a copy of a held request has timed out.
	excused bool
	// awaitsDisks means that the leader has the request, and the answer waits for disks.
	awaitsDisks bool
	stopwatch   stopwatch
	// revise is that of [Sender.SendRevised], until the second copy is sent.
	revise func(kind wire.Kind, first []byte) []byte
}

// nextBody returns the body of the next copy.
func (r *Request) nextBody() []byte {
	if r.revise != nil {
		r.Body, r.revise = r.revise(r.Kind, r.Body), nil
	}
	return r.Body
}

// mayMeetLocks reports whether a leader may let the request wait for a lock, and a copy is cheap. A
// copy of a Submit is not: each one that may have arrived makes its outcome harder to know.
func (r *Request) mayMeetLocks() bool {
	waits := r.Kind == wire.KindRead || r.Kind == wire.KindScan || r.Kind == wire.KindPrepare || r.Kind == wire.KindWatch && r.Wait == 0
	return waits && len(r.Body) <= largeBytes
}

// SentTo returns the replica that received the last copy.
func (r *Request) SentTo() wire.ReplicaID { return r.sentTo }

// Begun returns when the first copy was sent.
func (r *Request) Begun() wire.Time { return r.begun }

// Outstanding returns how many copies may have been processed or may still be: all that were sent
// less those that were refused.
func (r *Request) Outstanding() int { return r.outstanding }

// Answered records that a replica has processed the request, which only a leader does.
func (r *Request) Answered(now wire.Time, by wire.ReplicaID) {
	if !r.answered {
		r.answered = true
		r.Shard.servedAt, r.progress.stall.waitsSince = now, now
	}
	r.reached()
	r.foundLeader(now, by)
}

// foundLeader records that a replica has answered as the leader, even if it does not serve yet.
func (r *Request) foundLeader(now wire.Time, by wire.ReplicaID) {
	r.Shard.served(now, r, by)
	if p := r.progress; by == r.Shard.leader && r.rank > p.answered {
		p.answered, p.answeredAt = r.rank, now
	}
	r.Shard.streamed.answered(now, r)
	r.measure(now)
	r.measureDisks(now)
}

// served records that a replica has taken a request as the leader.
func (g *Shard) served(now wire.Time, r *Request, by wire.ReplicaID) {
	g.stuckSince, g.silence.lasts = now, false
	// A late answer from a replica that the request has left says nothing about the leader of
	// today, except that a leader under suspicion was only slow.
	if (r.sentTo == by || r.toAll || g.suspects(by)) && (g.leader != by || g.suspect) && g.has(by) {
		g.leader, g.suspect = by, false
	}
	g.heard(now, by)
	g.lost, g.refuses, g.denied = false, false, 0
	g.detours = 0
}

// countRefusal subtracts a refused copy from the outstanding ones. A refusal does not say which
// copy it answers, and the network may duplicate it. So only the first refusal of each replica
// counts.
func (r *Request) countRefusal(by wire.ReplicaID) {
	if bit := uint16(1) << by; int(by) < r.Shard.replicas && r.refusedBy&bit == 0 {
		r.refusedBy |= bit
		r.outstanding--
	}
}

// setCause records an obstacle. A follower that merely does not lead does not replace a known
// cause: on the way to the leader a request also reaches followers, and their refusals do not
// explain what is wrong at the leader.
func (r *Request) setCause(c Cause) {
	if c.Reason == txn.ReasonNotLeader && c.Detail == "" && r.Cause.Reason != 0 {
		return
	}
	// The leader ends a wait without a word about the lock, and the next copy waits for it again.
	if c.Reason == txn.ReasonWaited && c.Detail == "" && r.Cause.isLock() {
		return
	}
	r.Cause = c
}
