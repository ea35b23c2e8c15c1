package paxos

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/paxos/times"
)

// What a replica knows about the state of its group. It is for operators; the protocol does not
// depend on it.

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
	// own, or 0. The other members then ignore this replica: its disk holds an old copy of its
	// promise, or another process runs as the same replica.
	Superseded Incarnation
	// Recovered is how long the replica's recovery took. It is 0 if there was none or it has not
	// ended.
	Recovered Duration
	// Copied counts the bytes of log entries that were copied from others.
	Copied uint64
	// Behind: this replica has a leader or is one, but it lacks what was chosen a second ago, or
	// its disk has kept it from acknowledging for that long. It was last in step at InStepAt, which
	// is 0 if it never was.
	Behind   bool
	InStepAt Time
	// Unsaved: the replica acknowledges nothing until its disk has a snapshot, or has caught up.
	Unsaved bool
	// Rests: the replica stores no entries, because its disk has no room for them.
	// Resting has the followers of a leader that say so.
	Rests   bool
	Resting fitness.Set
	// Copy is what this replica receives to catch up.
	Copy CopyProgress
	// Outrun: this replica leads, and one that copies its state is too slow for the writes.
	Outrun bool
	// Degraded has a leader's verdict about each member, itself included.
	Degraded [wire.MaxReplicas]fitness.Verdict
	// CutOff: this follower hears nothing from Leader, and others do. Unheard: it hears Leader,
	// which gets none of its answers.
	CutOff, Unheard bool
	// Far has the members that a leader passes over for their distance, which is no fault.
	Far fitness.Set
}

// Member is what a replica knows about another member.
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
	// MemberOutdated: it sends messages of an earlier incarnation, and the other members ignore it.
	MemberOutdated
	// MemberBehind: it follows this leader, and reports [Presence.Behind].
	MemberBehind
	// MemberDiffers: its state differs from this leader's, and no majority has either.
	MemberDiffers
	// MemberOdd: its state differs from the majority's, and it has been told to stop.
	MemberOdd
	// MemberCutOff: it asks for a leader, because nothing that this one sends reaches it.
	MemberCutOff
)

// presence records what [Presence] is made from.
type presence struct {
	since, ledAt Time
	// heard is when each member's process last sent a message. Acknowledgements and read-index
	// replies do not count, because the offload can send them while the process hangs.
	heard [wire.MaxReplicas]Time
	// followed is when each member last answered a heartbeat of this replica.
	followed [wire.MaxReplicas]Time
	// asks has the requests of each member for a leader since then.
	asks [wire.MaxReplicas]cutSigns
	// behindSince is since when each follower says that it is behind, or 0. lag is the own one.
	behindSince [wire.MaxReplicas]Time
	lag         lag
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
	clear(p.asks[:])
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

// noteBehind records what a follower's echo says about its lag.
func (p *presence) noteBehind(now Time, r ReplicaID, behind bool) {
	if !behind {
		p.behindSince[r] = 0
	} else if p.behindSince[r] == 0 {
		p.behindSince[r] = now
	}
}

// bound returns for how long a member may be silent or behind before that is reported.
func (p *presence) bound(t *Timing) Duration {
	return max(times.SilentAfter, 2*t.Election) + p.strain.patience.extra
}

// learnOwnIncarnation records which incarnation of this replica others know. A disk that has never
// served cannot be an old copy.
func (c *Core) learnOwnIncarnation(own Incarnation) {
	if own > c.incarnation && c.formation.Stage == Served && !c.recovery.newDisk() {
		c.presence.superseded = max(c.presence.superseded, own)
	}
}

// led reports whether this replica serves, or has a leader.
func (c *Core) led() bool {
	if c.leads() {
		return c.serving()
	}
	// A follower that has not run waits longer for its leader, but that brings no missed one back.
	return c.follows() && !c.detector.asking && !c.missed(c.detector.heard, c.detector.timeout)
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
		out.Behind, out.InStepAt = p.behind(c.now, &c.cfg.Timing) && !c.members.alone(), p.lag.heldAt
	}
	held, ok := c.durable()
	out.Unsaved = c.journal.lags || !ok || held < c.log.base
	out.Rests, out.Resting = !c.leads() && c.space.rests(c.now), c.lead.resting
	out.Copy = c.xfer.progress(c.now, p.bound(&c.cfg.Timing))
	out.Unheard = out.Led && ok && c.fitness.Unheard()
	if out.CutOff = c.follows() && !out.Led && c.detector.othersLed.convince(c.now, c.cfg.Timing.Election); out.CutOff {
		out.Leader = c.members.leader(c.lastNormal)
	}
	for _, r := range c.members.all() {
		if c.serving() {
			out.Degraded[r] = c.fitness.Verdict(c.now, r)
		}
	}
	if c.serving() {
		out.Far = c.fitness.Far()
	}
	out.Outrun = c.serving() && c.followers.outrun()
	for _, r := range c.members.others() {
		out.Members[r] = c.member(r, out.Led)
	}
	return out
}

// member returns the state of another replica, judged by the messages that it should have sent.
func (c *Core) member(r ReplicaID, led bool) Member {
	p, bound := &c.presence, c.presence.bound(&c.cfg.Timing)
	present := func(at Time) bool { return c.now.Sub(at) <= bound }
	if p.outdatedSince[r] != 0 && present(p.outdatedAt[r]) && p.outdatedAt[r].Sub(p.outdatedSince[r]) >= times.OutdatedAfter {
		return Member{State: MemberOutdated, Since: p.outdatedSince[r]}
	}
	last := max(p.ledAt, p.heard[r])
	if c.leads() {
		last = max(p.since, p.followed[r])
	}
	switch {
	case led && !c.leads(), c.installing():
		return Member{}
	case c.leads() && c.followers.outvoted(r):
		return Member{State: MemberOdd, Since: last}
	case c.leads() && c.followers.differs(r) && present(last):
		return Member{State: MemberDiffers, Since: last}
	case c.serving() && !present(last) && p.asks[r].convince(c.now, bound) && !c.absent[r]:
		return Member{State: MemberCutOff, Since: last}
	case present(p.heard[r]) && (c.absent[r] || !present(last)):
		return Member{State: MemberRecovering, Since: last}
	case present(last) && c.leads() && p.behindSince[r] != 0 && p.followed[r] >= p.since:
		return Member{State: MemberBehind, Since: p.behindSince[r]}
	case present(last):
		return Member{}
	}
	return Member{State: MemberSilent, Since: max(last, p.heard[r])}
}
