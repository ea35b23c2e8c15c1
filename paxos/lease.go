package paxos

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// Leader leases are optional. A leader that holds one confirms reads at once, without a read-index
// round.
//
// A follower grants a lease with each acknowledgement and echo. Until the lease ends, on the
// follower's clock, the follower votes for no other view. The leader does not know when the
// follower sent its answer. So it counts from an earlier moment, when it first sent the message
// that was answered, and it shortens the lease by the possible drift between the two clocks. While
// f followers grant a lease, every set of f+1 voters contains one of them, so no other leader can
// be elected.
//
// A lease must not be counted from the arrival of an answer, which may have been delayed; nor from
// the retransmission of a message, because the answer may be to the first one; nor by ticks, which
// stop while a process is paused. The clock is the boot-time clock (CLOCK_BOOTTIME), which
// continues while a machine sleeps and is never set.
//
// A replica may have granted a lease just before it crashed. So after a start it does not vote for
// the length of a lease. Echoes carry the lease length of the follower's current incarnation. So
// the length can be changed, or leases switched on and off, one replica after the other.

const (
	// maxDriftPPM is far above the drift of real clocks. With more, little of a lease would be
	// left.
	maxDriftPPM = 250_000
	// nonceMemory is the number of heartbeats whose time is remembered. An echo of an older one
	// grants no lease.
	nonceMemory = 64
)

// validateLease returns an error if leases of this length cannot be granted.
func (t *Timing) validateLease() error {
	switch {
	case t.Lease == 0:
		return nil
	case t.Lease < 2*t.Heartbeat:
		return fmt.Errorf("paxos: a lease of %d ns would end before it is renewed: choose at least twice the heartbeat interval, or 0 for no leases", t.Lease)
	case t.Lease >= t.Election:
		// Voters wait for the end of their leases. If leases are shorter than the election timeout,
		// they have ended when the voters notice that the leader is gone.
		return fmt.Errorf("paxos: a lease of %d ns would hold up the change of leaders: choose less than the election timeout", t.Lease)
	case t.DriftPPM < 1 || t.DriftPPM > maxDriftPPM:
		return fmt.Errorf("paxos: with leases the drift between two clocks must be bounded: choose between 1 and %d parts in a million, not %d", maxDriftPPM, t.DriftPPM)
	}
	return nil
}

// usable returns the part of a lease that a leader may count on if the two clocks drift apart by no
// more than DriftPPM.
func (t *Timing) usable(lease Duration) Duration {
	const million = 1_000_000
	return lease - lease*Duration(t.DriftPPM)/(million+Duration(t.DriftPPM)) - times.ClockGrain
}

// sendTimes remembers when the latest of a sequence of numbers were first sent.
type sendTimes struct {
	first, last uint64
	at          []Time // by number modulo its length; empty if no times are needed
}

func newSendTimes(n int) sendTimes { return sendTimes{at: make([]Time, n)} }

// record stores the time of the next number.
func (s *sendTimes) record(n uint64, now Time) {
	if len(s.at) == 0 {
		return
	}
	if s.last == 0 {
		s.first = n
	}
	s.last = n
	s.at[n%uint64(len(s.at))] = now
}

// when returns the time of a number, or 0 if it is not known.
func (s *sendTimes) when(n uint64) Time {
	if n < s.first || n > s.last || s.last-n >= uint64(len(s.at)) {
		return 0
	}
	return s.at[n%uint64(len(s.at))]
}

// leases has the leases that this replica has granted, and those that it holds as leader.
type leases struct {
	// voteAt is when the last lease ends that this replica has granted, in any view. It sends no
	// vote before.
	voteAt  Time
	opTimes sendTimes
	// from is when the latest message that each follower answered was first sent, or 0. length is
	// that of the leases which it grants.
	from   [wire.MaxReplicas]Time
	length [wire.MaxReplicas]Duration
}

// grant prevents votes until a lease that was granted at a time has ended.
func (l *leases) grant(at Time, length Duration) {
	if length > 0 {
		l.voteAt = max(l.voteAt, at.Add(length))
	}
}

// release ends the leases that this replica has granted.
func (l *leases) release() { l.voteAt = 0 }

// voteTime returns the earliest time from now on at which this replica may vote.
func (l *leases) voteTime(now Time) Time { return max(now, l.voteAt) }

// reset gives up the leases that this replica holds.
func (l *leases) reset() { *l = leases{voteAt: l.voteAt} }

// start lets a new leader remember the times of a window of ops, from which leases are counted.
func (l *leases) start(window int) { l.opTimes = newSendTimes(window) }

// forget voids the lease of an earlier incarnation of a replica.
func (l *leases) forget(r ReplicaID) { l.from[r], l.length[r] = 0, 0 }

// sent records when an op was first sent.
func (l *leases) sent(now Time, op Op) { l.opTimes.record(uint64(op), now) }

// acked extends the lease of a follower that has acknowledged an op.
func (l *leases) acked(r ReplicaID, op Op) { l.from[r] = max(l.from[r], l.opTimes.when(uint64(op))) }

// echoed extends the lease of a follower that has answered a heartbeat which was sent at a time.
func (l *leases) echoed(r ReplicaID, sent Time, length Duration) {
	l.from[r], l.length[r] = max(l.from[r], sent), length
}

// end returns when the lease of a follower ends for its leader, or 0 if there is none. If two
// replicas are configured with different lengths, the shorter one counts.
func (l *leases) end(r ReplicaID, t *Timing) Time {
	length := min(t.Lease, l.length[r])
	if l.from[r] == 0 || length <= 0 {
		return 0
	}
	return l.from[r].Add(t.usable(length))
}

// held reports whether this leader holds a lease from f followers.
func (l *leases) held(now Time, m *members, t *Timing) bool {
	return t.Lease > 0 && !m.alone() && m.majorityWithSelf(func(r ReplicaID) bool { return now < l.end(r, t) })
}

// until returns the first time at which held is false, or 0 if there is no lease.
func (l *leases) until(m *members, t *Timing) (at Time) {
	for r := range ReplicaID(m.size()) {
		if end := l.end(r, t); end > at && l.held(end-1, m, t) {
			at = end
		}
	}
	return at
}

// confirmedAt returns when the latest message was first sent that f followers have answered, or 0.
// It is known without leases, too.
func (l *leases) confirmedAt(m *members) (at Time) {
	for _, sent := range l.from[:m.size()] {
		if sent > at && m.majorityWithSelf(func(r ReplicaID) bool { return l.from[r] >= sent }) {
			at = sent
		}
	}
	return at
}
