package paxos

import "github.com/anodekv/anode/paxos/fitness"

// A leader that ends its term on purpose leaves no request without an answer. Its owner holds back
// new requests, and the leader waits until the others are chosen and applied. The requests go on
// when the next term has begun: at this replica after a change of members, and otherwise with a
// refusal that names the next leader.
//
// A leadership transfer is an ordinary view change, to the next view that the successor leads. It
// waits for no timeout, and for no lease.

// pause is the time for which [Role.Pausing] is set. The zero pause is none.
type pause struct {
	view View // of the term that ends
	// The term ends at drainBy in any case, and the pause at endsAt.
	drainBy, endsAt Time
}

func (p *pause) active() bool { return p.endsAt != 0 }

// drained begins a pause, and reports whether the term of a view can end: the leader is idle, or
// has waited long enough. The owner may still propose what it has admitted before, so the term
// never ends in the Ready with which the pause begins.
func (p *pause) drained(now Time, v View, idle bool, roundTrip Duration, t *Timing) bool {
	if !p.active() || p.view != v {
		*p = pause{v, now.Add(min(t.Heartbeat+2*roundTrip, t.Election/2)), now.Add(t.Election)}
		return false
	}
	return idle || now >= p.drainBy
}

// tryEnd ends the pause when the next term has begun, or takes too long.
func (p *pause) tryEnd(now Time, v View, led, serving bool) {
	if led && v > p.view || now >= p.endsAt && !serving {
		*p = pause{}
	}
}

// Fitness returns the part that finds out whether the leader should transfer leadership. The owner
// tells it about its loop and its clients.
func (c *Core) Fitness() *fitness.Member { return &c.fitness }

// handOver changes to the next view that a member leads.
func (c *Core) handOver(to ReplicaID) {
	c.change.resigned, c.absent[to] = true, false
	c.leaveView(c.members.nextLedBy(c.promised+1, func(r ReplicaID) bool { return r == to }))
}

// resignation returns [Suspect.Resigned].
func (ch *change) resignation(m *members, lastNormal View) View {
	if ch.resigned && m.leads(lastNormal) {
		return lastNormal + 1
	}
	return 0
}

// noteResignation notes that the leader of this replica's last view transfers the leadership. It
// has stopped to use its leases, and those of earlier leaders had ended before it was elected. So
// this replica may vote at once. The successor has its state, whatever this replica has last heard
// from it.
func (c *Core) noteResignation(m *Message, s *Suspect) {
	if s.Resigned == c.lastNormal+1 && m.View > c.lastNormal && m.Sender == c.members.leader(c.lastNormal) && c.status.hasState() {
		if c.members.leads(m.View) && !c.change.resigned { // clients may come before it serves
			c.pause = pause{view: c.lastNormal, endsAt: c.now.Add(c.cfg.Timing.Election)}
		}
		c.change.resigned, c.absent[c.members.leader(m.View)] = true, false
	}
}
