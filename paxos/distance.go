package paxos

import (
	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/paxos/ir"
)

// Timers follow the round trip. A fixed time is the margin that is added to it. No safety property
// depends on them. This file has that of proposals; see also [tracker.echo] and [fetchTimer].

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
