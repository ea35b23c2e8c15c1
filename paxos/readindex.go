package paxos

import (
	"slices"

	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// Linearizable reads. Before a leader answers a read, f followers must confirm that it still leads.
// It sends them a read-index probe, a header with a nonce (Ongaro's thesis, section 6.4). A
// follower's offload can answer it: it is armed only while the follower's status is Normal in the
// view.

// maxReadRounds bounds the read-index rounds in flight. Under load, further reads share the next
// round.
const maxReadRounds = 4

// ReadCounts counts the reads that a leader has confirmed.
type ReadCounts struct {
	// ByLease were confirmed at once, ByRound by a round of heartbeats.
	ByLease uint64 `json:"by_lease" metric:"reads_confirmed_total,by=lease" help:"Linearizable reads, by what confirmed the leader: a lease, the client, or a read-index round. Only a round takes a second round trip."`
	ByRound uint64 `json:"by_round" metric:"reads_confirmed_total,by=round"`
	// ByClient were answered at once, for clients that ask the followers. The owner counts them.
	ByClient uint64 `json:"by_client" metric:"reads_confirmed_total,by=client"`
}

// readIndex has the reads that a leader has not confirmed yet.
type readIndex struct {
	// tickets are those of the reads in rounds, oldest first, followed by those that wait for the
	// next round. Invariant: their number is the sum of the tickets in rounds and waiting.
	tickets []uint64
	waiting readRound
	rounds  []readRound // oldest first
	// nonce is that of the latest probe, and replies has the highest that each follower answered.
	nonce   uint64
	replies [wire.MaxReplicas]uint64
	counts  ReadCounts // of all views
}

// readRound is a set of reads that are confirmed when f followers have answered its probe or a
// later one.
type readRound struct {
	tickets, reads int // the number of its tickets, and of the reads that they stand for
	nonce          uint64
	allAt          Time // when to send the probe to all followers
}

// reset begins another view.
func (x *readIndex) reset() { *x = readIndex{counts: x.counts} }

// drop gives up all reads.
func (x *readIndex) drop() { x.tickets, x.waiting, x.rounds = nil, readRound{}, nil }

// forget voids the replies of an earlier incarnation of a replica.
func (x *readIndex) forget(r ReplicaID) { x.replies[r] = 0 }

func (x *readIndex) idle() bool { return len(x.tickets) == 0 }

func (x *readIndex) confirmed() ReadCounts { return x.counts }

func (x *readIndex) countLeased(reads int) { x.counts.ByLease += uint64(reads) }

// add lets reads wait for the next round, unless limit reads already do.
func (x *readIndex) add(ticket uint64, reads, limit int) error {
	if x.waiting.reads >= limit {
		return ErrFull
	}
	x.tickets = append(x.tickets, ticket)
	x.waiting.tickets++
	x.waiting.reads += reads
	return nil
}

// startRound begins a round for the waiting reads, and reports whether a probe is to be sent.
func (x *readIndex) startRound(now Time, trip *rtt.Estimate) bool {
	if x.waiting.tickets == 0 || len(x.rounds) >= maxReadRounds {
		return false
	}
	x.nonce++
	x.waiting.nonce, x.waiting.allAt = x.nonce, now.Add(trip.Timeout(times.ProbeTimeout))
	x.rounds, x.waiting = append(x.rounds, x.waiting), readRound{}
	return true
}

// targets returns the f followers that have answered the latest probes, and among equals the
// nearest. To ask more of them would only cause more work.
func (x *readIndex) targets(m *members, nearer func(a, b ReplicaID) bool) []ReplicaID {
	return m.bestFollowers(func(a, b ReplicaID) bool {
		return x.replies[a] > x.replies[b] || x.replies[a] == x.replies[b] && nearer(a, b)
	})
}

func (x *readIndex) probe(v View) wire.Frame {
	return frame(wire.KindReadIndexProbe, v, 0, Op(x.nonce), nil)
}

// deadline returns when the oldest round times out, or latest if that is earlier.
func (x *readIndex) deadline(latest Time) Time {
	if len(x.rounds) == 0 {
		return latest
	}
	return min(latest, x.rounds[0].allAt)
}

// timedOut reports whether all followers are to be asked, because the targets do not answer.
func (x *readIndex) timedOut(now Time, trip *rtt.Estimate) bool {
	if len(x.rounds) == 0 || now < x.rounds[0].allAt {
		return false
	}
	x.rounds[0].allAt = now.Add(trip.Timeout(times.ProbeTimeout))
	return true
}

// reply records the answer to a probe. It returns false if no such probe was sent.
func (x *readIndex) reply(r ReplicaID, nonce uint64) bool {
	if nonce > x.nonce {
		return false
	}
	x.replies[r] = max(x.replies[r], nonce)
	return true
}

// confirm appends to a list the tickets of the rounds whose probe, or a later one, f followers have
// answered. Acknowledgements of entries do not count, because the entry may have been sent before
// the read arrived.
func (x *readIndex) confirm(to []uint64, m *members) []uint64 {
	answered := func(r ReplicaID) bool { return x.replies[r] >= x.rounds[0].nonce }
	for len(x.rounds) > 0 && m.majorityWithSelf(answered) {
		asked := x.rounds[0]
		x.counts.ByRound += uint64(asked.reads)
		to = append(to, x.tickets[:asked.tickets]...)
		x.tickets = slices.Delete(x.tickets, 0, asked.tickets)
		x.rounds = slices.Delete(x.rounds, 0, 1)
	}
	return to
}

// Read asks to confirm that this replica is still the leader, either by its lease or by a
// read-index round that starts after the call. The ticket stands for this number of reads.
// Ready.Confirmed returns it, unless the leadership is lost before.
func (c *Core) Read(now Time, ticket uint64, reads int) error {
	c.agenda.openLog()
	c.now = now
	if !c.serving() {
		return ErrNotServing
	}
	if !c.leases.held(now, &c.members, &c.cfg.Timing) {
		return c.reads.add(ticket, reads, c.cfg.Limits.Reads)
	}
	c.reads.countLeased(reads)
	c.out.Confirmed = append(c.out.Confirmed, ticket)
	return nil
}

// startReadRound sends a probe on behalf of the waiting reads.
func (c *Core) startReadRound() {
	if !c.reads.startRound(c.now, c.followers.roundTrip()) {
		return
	}
	for _, r := range c.reads.targets(&c.members, c.followers.nearer) {
		c.send(r, c.reads.probe(c.lastNormal))
	}
	c.out.Confirmed = c.reads.confirm(c.out.Confirmed, &c.members)
}

// stepReadIndexProbe confirms that this replica's status is Normal in the leader's view, after the
// question was asked. The reply grants no lease and acknowledges nothing.
func (c *Core) stepReadIndexProbe(m *Message) {
	if len(m.Body) != 0 || m.Op != 0 {
		c.ignore(IgnoredMalformed)
		return
	}
	if c.fromLeader(m) {
		c.send(m.Sender, frame(wire.KindReadIndexReply, c.lastNormal, 0, m.Chosen, nil))
	}
}

func (c *Core) stepReadIndexReply(m *Message) {
	switch {
	case len(m.Body) != 0 || m.Op != 0:
		c.ignore(IgnoredMalformed)
	case !c.fromFollower(m):
	case !c.reads.reply(m.Sender, uint64(m.Chosen)):
		c.ignore(IgnoredStaleNonce)
	default:
		c.out.Confirmed = c.reads.confirm(c.out.Confirmed, &c.members)
	}
}

// Confirms reports whether this replica would answer a read-index probe of the view that
// [Core.Standing] returns. It may then tell a client so, after the duties of the next Ready.
func (c *Core) Confirms() bool {
	return c.follows() && c.promised == c.lastNormal && !c.ended && !c.copiesChosen() && !c.recovery.newDisk()
}

// Followed returns the view in which this replica serves, the incarnations of its members, and a
// time after which f followers have confirmed the view, or 0. Without followers all are zero.
func (c *Core) Followed() (v View, incarnations []Incarnation, at Time) {
	if !c.serving() || c.members.alone() {
		return 0, nil, 0
	}
	return c.lastNormal, c.vector, c.leases.confirmedAt(&c.members)
}
