package paxos

import (
	"math/bits"

	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/paxos/ir"
)

// Timers that follow the round trip. A fixed time is the margin that is added to it. No safety
// property depends on them.
//
// A leader measures round trips by heartbeats. Each has a nonce, so its echo is not ambiguous, and
// both processes handle it. Acknowledgements would be poor samples: a follower's offload sends them
// sooner than its process, the leader's offload hides them, and they may answer a resent entry.

// sampleEcho measures a follower's round trip by the first echo of a heartbeat. A very late one
// shows a pause, and no distance.
func (c *Core) sampleEcho(p *progress, nonce uint64) {
	sent := c.lead.heartbeatTimes.when(nonce)
	if took := c.now.Sub(sent); nonce > p.echoed && sent != 0 && took <= c.cfg.Timing.RetransmitMax {
		p.roundTrip.Add(took)
	}
}

// resendTime returns when to send a follower's entries again if it acknowledges nothing from now
// on.
func (c *Core) resendTime(p *progress) Time {
	t := &c.cfg.Timing
	return c.now.Add(min(p.roundTrip.Timeout(max(p.resendDelay, t.Retransmit)), t.RetransmitMax))
}

// measureQuorum finds the round trip in which f followers answer: that of the farthest among the f
// nearest. Followers that were not heard for an election timeout do not count.
func (c *Core) measureQuorum() {
	f := &c.lead.followers
	live := func(r ReplicaID) bool { return f[r].echoed > 0 && c.reachable(r) }
	nearest := c.members.bestFollowers(func(a, b ReplicaID) bool {
		return live(a) && (!live(b) || f[a].roundTrip.Smoothed() < f[b].roundTrip.Smoothed())
	})
	if n := len(nearest); n > 0 && live(nearest[n-1]) {
		c.lead.quorumTrip = f[nearest[n-1]].roundTrip
	}
}

// RoundTrip returns the average time in which f followers answered while this replica last led, or
// 0 if that is not known.
func (c *Core) RoundTrip() Duration { return c.lead.quorumTrip.Smoothed() }

// answersBefore reports whether a follower is likely to answer a read-index probe before another
// one: it has answered a later probe, or is nearer.
func (p *progress) answersBefore(other *progress) bool {
	if p.probeReply != other.probeReply {
		return p.probeReply > other.probeReply
	}
	return p.echoed > 0 && p.roundTrip.Smoothed() < other.roundTrip.Smoothed()
}

// repair is the latest attempt to fill a follower's gap, by entries or by a snapshot. The follower
// keeps reporting the gap until the repair arrives, so reports of one round trip are outdated.
type repair struct {
	after Op // the end of the follower's log
	until Time
}

func (p *progress) beginRepair(now Time, after Op) {
	trip := p.roundTrip.Smoothed()
	p.repair = repair{after, now.Add(trip + trip/8)}
}

// crosses reports whether the report of a gap was sent before the repair could arrive.
func (r repair) crosses(now Time, after Op) bool { return after == r.after && now < r.until }

// slowStart returns the time that TCP needs to widen its window for so many bytes. The window
// begins at about instantBytes, also after a pause, and doubles with each round trip.
func (p *progress) slowStart(bytes int) Duration {
	return p.roundTrip.Smoothed() * Duration(1+bits.Len(uint(bytes/instantBytes)))
}

// fetchTrip measures the time from a Fetch to the first part of its answer. The answer to a
// repeated request is ambiguous (Karn's rule). It counts only if a duplicate follows, which shows
// that no copy was lost.
type fetchTrip struct {
	rtt.Estimate
	// copies counts the requests since the last answer, and first is when the first was sent.
	copies int
	first  Time
	// ambiguous is the sample that waits for a duplicate, or 0.
	ambiguous Duration
}

func (f *fetchTrip) asked(now Time) {
	if f.copies++; f.copies == 1 {
		f.first = now
	}
}

func (f *fetchTrip) answered(now Time) {
	switch {
	case f.copies == 1:
		f.ambiguous = 0
		f.Add(now.Sub(f.first))
	case f.copies > 1:
		f.ambiguous = now.Sub(f.first)
	}
	f.copies = 0
}

func (f *fetchTrip) answeredTwice() {
	if f.ambiguous > 0 {
		f.Add(f.ambiguous)
		f.ambiguous = 0
	}
}

// proposalLag measures by how much proposals precede their log entries at a follower. That is up to
// one round trip to the leader, depending on where the client is. One proposal at a time is timed.
type proposalLag struct {
	rtt.Estimate
	timing bool
	id     ir.ID
	since  Time
}

func (l *proposalLag) recorded(now Time, id ir.ID) {
	if !l.timing {
		l.timing, l.id, l.since = true, id, now
	}
}

func (l *proposalLag) settled(now Time, id ir.ID) {
	if l.timing && id == l.id {
		l.timing = false
		l.Add(now.Sub(l.since))
	}
}

// forwardTime returns when a proposal that the log lacks now is to be sent to the leader.
func (c *Core) forwardTime() Time {
	return c.now.Add(min(c.proposals.lag.Timeout(forwardAfter), max(forwardAfter, c.cfg.Timing.RetransmitMax)))
}
