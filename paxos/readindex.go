package paxos

import (
	"slices"

	"github.com/anodekv/anode/paxos/wire"
)

// Linearizable reads. Before a leader answers a read, f followers must confirm that it still leads.
// It sends them a read-index probe, a header with a nonce (Ongaro's thesis, section 6.4). A
// follower's offload can answer it: it is armed only while the follower's status is Normal in the
// view.

// readRound is a set of reads that are confirmed when f followers have answered its probe or a
// later one.
type readRound struct {
	nonce uint64
	allAt Time // when to send the probe to all followers
	asked readCount
}

// readCount counts consecutive tickets, and the reads that they stand for.
type readCount struct{ tickets, reads int }

const (
	// maxReadRounds bounds the read-index rounds in flight. Under load, further reads share the
	// next round.
	maxReadRounds = 4
	// probeTimeout is how long a round waits for the f followers that it has asked before it asks
	// all, in addition to their round trip. It is shorter than a client waits before it sends its
	// request again.
	probeTimeout = 4 * wire.Millisecond
)

// Read asks to confirm that this replica is still the leader, either by its lease or by a
// read-index round that starts after the call. The ticket stands for this number of reads.
// Ready.Confirmed returns it, unless the leadership is lost before.
func (c *Core) Read(now Time, ticket uint64, reads int) error {
	c.now = now
	if !c.serving() {
		return ErrNotServing
	}
	if c.leased(now) {
		c.reads.ByLease += uint64(reads)
		c.out.Confirmed = append(c.out.Confirmed, ticket)
		return nil
	}
	l := &c.lead
	if l.waitingReads.reads >= c.cfg.Limits.Reads {
		return ErrFull
	}
	l.tickets = append(l.tickets, ticket)
	l.waitingReads.tickets++
	l.waitingReads.reads += reads
	return nil
}

// startReadRound sends a probe on behalf of the waiting reads.
func (c *Core) startReadRound() {
	l := &c.lead
	if l.waitingReads.tickets == 0 || len(l.readRounds) >= maxReadRounds {
		return
	}
	l.probeNonce++
	l.readRounds = append(l.readRounds, readRound{l.probeNonce, c.now.Add(l.quorumTrip.Timeout(probeTimeout)), l.waitingReads})
	l.waitingReads = readCount{}
	// It asks the f followers that have answered the latest probes, and among equals the nearest.
	// To ask more of them would only cause more work.
	for _, r := range c.members.bestFollowers(func(a, b ReplicaID) bool { return l.followers[a].answersBefore(&l.followers[b]) }) {
		c.send(r, c.readIndexProbe())
	}
	c.confirmReads()
}

func (c *Core) readIndexProbe() wire.Frame {
	return frame(wire.KindReadIndexProbe, c.lastNormal, 0, Op(c.lead.probeNonce), nil)
}

// resendProbe asks all followers if those that were asked do not answer.
func (c *Core) resendProbe() {
	if l := &c.lead; len(l.readRounds) > 0 && c.now >= l.readRounds[0].allAt {
		l.readRounds[0].allAt = c.now.Add(l.quorumTrip.Timeout(probeTimeout))
		c.send(Everyone, c.readIndexProbe())
	}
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
	if len(m.Body) != 0 || m.Op != 0 {
		c.ignore(IgnoredMalformed)
		return
	}
	p := c.fromFollower(m)
	if p == nil {
		return
	}
	nonce := uint64(m.Chosen)
	if nonce > c.lead.probeNonce {
		c.ignore(IgnoredStaleNonce)
		return
	}
	p.probeReply = max(p.probeReply, nonce)
	c.confirmReads()
}

// confirmReads confirms the rounds whose probe, or a later one, f followers have answered.
// Acknowledgements of entries do not count, because the entry may have been sent before the read
// arrived.
func (c *Core) confirmReads() {
	l := &c.lead
	answered := func(r ReplicaID) bool { return l.followers[r].probeReply >= l.readRounds[0].nonce }
	for len(l.readRounds) > 0 && c.members.majorityWithSelf(answered) && !l.silent {
		asked := l.readRounds[0].asked
		c.reads.ByRound += uint64(asked.reads)
		c.out.Confirmed = append(c.out.Confirmed, l.tickets[:asked.tickets]...)
		l.tickets = slices.Delete(l.tickets, 0, asked.tickets)
		l.readRounds = slices.Delete(l.readRounds, 0, 1)
	}
}
