package paxos

import "slices"

// A leader that ends its term on purpose leaves no request without an answer. Its owner holds back
// new requests, and the leader waits until the others are chosen and applied. The requests go on
// when the next term has begun: at this replica after a change of members, and otherwise with a
// refusal that names the next leader.
//
// A hand-over is an ordinary view change, to the next view that the successor leads. It waits for
// no timeout, and for no lease.

// pause is the time for which [Role.Pausing] is set. The zero pause is none.
type pause struct {
	view View // of the term that ends
	// The term ends at drainBy in any case, and the pause at endsAt.
	drainBy, endsAt Time
}

func (p *pause) active() bool { return p.endsAt != 0 }

// settleElections is for how many election timeouts a leader stays before it hands over to a
// preferred one. The directories of two nodes can differ for a moment.
const settleElections = 2

// preferredLeader returns a list of the member to which the directory wants this leader to hand
// over, or nil.
func (c *Core) preferredLeader() []string {
	d := c.cfg.Directory
	if d.Leader == c.cfg.Name || !slices.Contains(c.names, d.Leader) || d.Next != nil && !slices.Contains(d.Next, d.Leader) ||
		c.now.Sub(c.presence.since) < settleElections*c.cfg.Timing.Election {
		return nil
	}
	return []string{d.Leader}
}

// drained begins a pause, and reports whether the term can end. The owner may still propose what it
// has admitted before, so the term never ends in the Ready with which the pause begins.
func (c *Core) drained() bool {
	if t := &c.cfg.Timing; !c.pause.active() || c.pause.view != c.lastNormal {
		c.pause = pause{c.lastNormal, c.now.Add(min(t.Heartbeat+2*c.RoundTrip(), t.Election/2)), c.now.Add(t.Election)}
		return false
	}
	return c.now >= c.pause.drainBy || c.lead.queue.len() == 0 && c.log.delivered == c.log.last() && c.reads.idle() && len(c.out.Confirmed) == 0
}

// endPause ends the pause when the next term has begun, or takes too long.
func (c *Core) endPause() {
	if p := &c.pause; p.active() && (c.led() && c.lastNormal > p.view || c.now >= p.endsAt && !c.serving()) {
		*p = pause{}
	}
}

// handOver changes to the next view that a member leads.
func (c *Core) handOver(name string) {
	to := ReplicaID(slices.Index(c.names, name))
	c.change.resigned, c.absent[to] = true, false
	c.leaveView(c.members.nextLedBy(c.promised+1, func(r ReplicaID) bool { return r == to }))
}

// resignation returns [Suspect.Resigned].
func (c *Core) resignation() View {
	if c.change.resigned && c.members.leads(c.lastNormal) {
		return c.lastNormal + 1
	}
	return 0
}

// noteResignation notes that the leader of this replica's last view hands over. It has stopped to
// use its leases, and those of earlier leaders had ended before it was elected. So this replica may
// vote at once. The successor has its state, whatever this replica has last heard from it.
func (c *Core) noteResignation(m *Message, s *Suspect) {
	if s.Resigned == c.lastNormal+1 && m.View > c.lastNormal && m.Sender == c.members.leader(c.lastNormal) && c.status.hasState() {
		if c.members.leads(m.View) && !c.change.resigned { // clients may come before it serves
			c.pause = pause{view: c.lastNormal, endsAt: c.now.Add(c.cfg.Timing.Election)}
		}
		c.change.resigned, c.absent[c.members.leader(m.View)] = true, false
	}
}
