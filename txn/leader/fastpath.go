package leader

import (
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/leader/times"
)

// The fast path of reads, see package fastpath. The client asks the followers, so the read needs no
// read-index round. It waits for everything else like any other read.

// crowdReads reads on the fast path within one iteration have waited in a queue. The last sample of
// the round trip may have, too, so the leader takes another one.
const crowdReads = 4

// fastPath is what a leader tells clients about the fast path.
type fastPath struct {
	// members are those of the present term while open is set.
	members fastpath.Members
	open    bool
	lease   wire.Time // see [Terms]
	// rounds and commits are the times of read-index rounds and of the log.
	rounds, commits rtt.Unqueued
	// reads counts those on the fast path in this iteration. sample means that a round is wanted
	// for its time alone. The last such round has the ticket sampling, and began at sampledAt.
	reads     int
	sample    bool
	sampling  uint64
	sampledAt wire.Time
	encoded   []byte
}

// Followed sets what answers to reads name. The zero Terms mean that the leader confirms all reads
// itself. A majority has followed it after the time at, and it has applied all that is chosen.
func (l *Leader) Followed(terms Terms, at wire.Time) {
	s, leads := &l.fast, l.role == leading && l.view == terms.View
	if s.open = leads && len(terms.Incarnations) > 0; s.open {
		s.members = fastpath.Members{View: terms.View, Size: len(terms.Incarnations)}
		copy(s.members.Incarnations[:], terms.Incarnations)
	}
	s.lease = terms.Lease
	if leads && at != 0 {
		l.users.confirmedUntil = max(l.users.confirmedUntil, at.Add(perm.ConfirmedFor))
	}
}

// admit decides whether the leader leaves the confirmation of a new read to its client.
func (s *fastPath) admit(r *read, u *users, count *Traffic) bool {
	if !s.open || r.Time != 0 || r.kind == wire.KindWatch {
		return false
	}
	if r.fast = r.Asks && !u.doubtsPermissions(r.since, r); r.fast {
		count.FastReads++
		s.reads++
	}
	s.sample = s.reads >= crowdReads || s.rounds.Outdated(r.since)
	return r.fast
}

// terms returns the terms for the answer to a read. They are good until the next call. An offer of
// the kernel's answers always needs them, because its keys are for these members.
func (s *fastPath) terms(r *read) []byte {
	t := fastpath.Terms{Unconfirmed: r.fast, Saves: s.rounds.Time(), Members: s.members}
	if !r.fast && (!s.open || t.Saves == 0 && r.Cache == 0) { // with a lease there is nothing to save
		return nil
	}
	s.encoded = t.Append(s.encoded[:0])
	return s.encoded
}

// ticket ends an iteration, and returns the ticket of its reads, or one for a sample.
func (s *fastPath) ticket(now wire.Time, q *confirmQueue) Ticket {
	t := q.issueTicket()
	if t.Number == 0 && s.sample && (s.sampling == 0 || now.Sub(s.sampledAt) > times.SampleLost) {
		q.tickets++
		t.Number, s.sampling, s.sampledAt = q.tickets, q.tickets, now
	}
	s.reads, s.sample = 0, false
	return t
}

// confirmed takes the sample of a ticket without reads.
func (s *fastPath) confirmed(now wire.Time, ticket uint64) {
	if ticket != 0 && ticket == s.sampling {
		s.rounds.Add(now, now.Sub(s.sampledAt))
		s.sampling = 0
	}
}
