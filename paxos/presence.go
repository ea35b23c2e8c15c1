package paxos

import "github.com/anodekv/anode/paxos/wire"

// What a replica knows about the state of its group. It is for operators; the protocol does not
// depend on it.

const (
	// silentAfter is the time without a message after which a member counts as silent. It is long
	// enough to hide short events such as an election.
	silentAfter = wire.Second
	// outdatedAfter is how long a member must send messages of an earlier incarnation before it
	// counts as outdated. Until then they may be delayed messages.
	outdatedAfter = wire.Second
)

// Presence describes the state of a replica's group, as far as the replica knows it.
type Presence struct {
	// Since is when the present status began.
	Since Time
	// Leader leads the group if Led is set. As far as this replica knows, the group then serves.
	Leader ReplicaID
	Led    bool
	// LedAt is when this replica last knew a leader. Before it has known one, it is when the
	// replica started.
	LedAt Time
	// Stalled is since when this replica leads, hears a majority, and cannot choose its next entry.
	// It is 0 unless that has lasted for seconds.
	Stalled Time
	// Members are the other replicas, by their number.
	Members [wire.MaxReplicas]Member
	// Superseded is an incarnation of this replica that others know and that is higher than its
	// own, or 0. The others then ignore this replica: its disk holds an old copy of its promise, or
	// another process runs as the same replica.
	Superseded Incarnation
	// Recovered is how long the replica's recovery took. It is 0 if there was none or it has not
	// ended.
	Recovered Duration
	// Copied counts the bytes of log entries that were copied from others.
	Copied uint64
}

// Member is what a replica knows about another one.
type Member struct {
	State MemberState
	// Since is when the state began, as far as is known.
	Since Time
}

// MemberState is the state of another member, as a replica sees it.
type MemberState uint8

const (
	// MemberPresent: it answers, or this replica does not ask it. A follower that has a leader asks
	// no other member.
	MemberPresent MemberState = iota
	// MemberSilent: it does not answer.
	MemberSilent
	// MemberRecovering: it runs, but does not take part yet.
	MemberRecovering
	// MemberOutdated: it sends messages of an earlier incarnation, and the others ignore it.
	MemberOutdated
)

// presence records what [Presence] is made from.
type presence struct {
	since, ledAt Time
	// heard is when each member's process last sent a message. Acknowledgements and read-index
	// replies do not count, because the offload can send them while the process hangs.
	heard [wire.MaxReplicas]Time
	// followed is when each member last answered a heartbeat of this replica.
	followed [wire.MaxReplicas]Time
	// strain decides for how long a silent member still counts as present.
	strain strain
	// outdatedSince is when each member began to send messages of an earlier incarnation, or 0.
	// outdatedAt is when it last did.
	outdatedSince, outdatedAt [wire.MaxReplicas]Time
	superseded                Incarnation
	recovered                 Duration
	copied                    uint64
}

// statusChanged records a change of status.
func (p *presence) statusChanged(now Time, before Status) {
	if before == Recovering {
		p.recovered = now.Sub(p.since)
	}
	p.since = now
}

// heardFrom records a message of a member's latest incarnation.
func (p *presence) heardFrom(now Time, kind wire.Kind, r ReplicaID) {
	if kind != wire.KindAccepted && kind != wire.KindReadIndexReply {
		p.heard[r] = now
		p.outdatedSince[r] = 0
	}
}

// heardOutdated records a message of an earlier incarnation.
func (p *presence) heardOutdated(now Time, r ReplicaID) {
	if p.outdatedSince[r] == 0 {
		p.outdatedSince[r] = now
	}
	p.outdatedAt[r] = now
}

// learnOwnIncarnation records which incarnation of this replica others know.
func (c *Core) learnOwnIncarnation(own Incarnation) {
	if own > c.incarnation && !c.recovery.newDisk() {
		c.presence.superseded = max(c.presence.superseded, own)
	}
}

// led reports whether this replica serves, or has a leader.
func (c *Core) led() bool {
	if c.leads() {
		return c.serving()
	}
	return c.follows() && !c.missed(c.detector.heard, c.detector.timeout)
}

// Presence returns what is known now.
func (c *Core) Presence() Presence {
	p := &c.presence
	out := Presence{Since: p.since, Led: c.led(), LedAt: p.ledAt, Stalled: c.stalledSince(), Recovered: p.recovered, Copied: p.copied}
	if p.superseded > c.incarnation { // a replica with a new disk learns its incarnation from the others
		out.Superseded = p.superseded
	}
	if out.Led {
		out.Leader = c.members.leader(c.lastNormal)
	}
	for _, r := range c.members.others() {
		out.Members[r] = c.member(r, out.Led)
	}
	return out
}

// member returns the state of another replica, judged by the messages that it should have sent.
func (c *Core) member(r ReplicaID, led bool) Member {
	p, bound := &c.presence, max(silentAfter, 2*c.cfg.Timing.Election)+c.presence.strain.patience.extra
	present := func(at Time) bool { return c.now.Sub(at) <= bound }
	if p.outdatedSince[r] != 0 && present(p.outdatedAt[r]) && p.outdatedAt[r].Sub(p.outdatedSince[r]) >= outdatedAfter {
		return Member{State: MemberOutdated, Since: p.outdatedSince[r]}
	}
	last := max(p.ledAt, p.heard[r])
	if c.leads() {
		last = max(p.since, p.followed[r])
	}
	switch {
	case led && !c.leads(), c.installing():
		return Member{}
	case present(p.heard[r]) && (c.absent[r] || !present(last)):
		return Member{State: MemberRecovering, Since: last}
	case present(last):
		return Member{}
	}
	return Member{State: MemberSilent, Since: max(last, p.heard[r])}
}
