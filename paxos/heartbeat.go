package paxos

import (
	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/paxos/wire"
)

// Leadership: heartbeats and their echoes. A heartbeat shows the followers that the leader is
// alive, and reports the chosen op when no entries are sent. An echo shows the leader that the
// follower is alive, and renews its lease.

// leaderState is the state of a leader in one view.
type leaderState struct {
	followers [wire.MaxReplicas]progress
	// established: a majority holds the log with which the view began. The leader serves no client
	// before, because it may not have applied all ops that were chosen in earlier views.
	established bool
	// silent: the leader has heard from fewer than f followers for an election timeout. It then
	// sends nothing more in this view, so that followers which still receive its messages elect
	// another leader.
	silent bool

	// nonce is that of the last heartbeat, or 0, and claims has what the heartbeat said that each
	// replica holds.
	nonce         uint64
	claims        []Op
	heartbeatSent Time

	queue    queue // commands that wait for the window or the throttle
	throttle throttle
	stall    stall
	disks    diskWait
	// pathBytes is set by [Core.SetPathBytes].
	pathBytes int
	// logged counts the commands that have left the queue for the log.
	logged uint64
	step   Batch // that waits for the window if Stepped is set, see [Core.LogStep]
	batch  Batch // the batch that is being encoded; a field to avoid an allocation

	// tickets are those of the reads in readRounds, oldest first, followed by those of
	// waitingReads. Invariant: their number is the sum of the tickets in readRounds and
	// waitingReads.
	tickets      []uint64
	waitingReads readCount
	readRounds   []readRound // oldest first
	probeNonce   uint64      // of the latest read-index probe

	opTimes, heartbeatTimes sendTimes    // when ops and heartbeats were first sent
	quorumTrip              rtt.Estimate // see [Core.measureQuorum]
}

// forget removes what an earlier incarnation of a replica has acknowledged.
func (l *leaderState) forget(r ReplicaID) {
	before := &l.followers[r]
	l.followers[r] = progress{heard: before.heard, memoryLimit: before.memoryLimit, roundTrip: before.roundTrip}
}

func (c *Core) startLeading() {
	c.lead = leaderState{}
	c.lead.heartbeatTimes = newSendTimes(nonceMemory)
	for _, r := range c.members.all() {
		c.lead.followers[r].heard = c.now
	}
	c.lead.established = false
	c.startLeases()
	c.start = c.log.last()
	c.advanceChosen()
}

func (c *Core) tickLeading() {
	if c.lead.silent {
		return
	}
	if !c.members.majorityWithSelf(c.reachable) {
		c.lead.silent = true
		c.lead.queue, c.lead.tickets, c.lead.waitingReads, c.lead.readRounds = queue{}, nil, readCount{}, nil
		return
	}
	if c.now >= c.heartbeatDue() {
		c.sendHeartbeat()
	}
	c.lead.stall.observe(c.now, c.log.chosen, c.log.last())
	c.resendProbe()
	c.resendDue()
}

// heartbeatDue returns when to send the next heartbeat. All leaders of a node send theirs at the
// same moments, at multiples of the interval, so that a node without load wakes up for all of its
// shards at once.
func (c *Core) heartbeatDue() Time {
	l, interval := &c.lead, c.cfg.Timing.Heartbeat
	if l.nonce == 0 {
		return c.now
	}
	if c.idle() {
		interval = c.cfg.Timing.idleHeartbeat()
	}
	return l.heartbeatSent - l.heartbeatSent%Time(interval) + Time(interval)
}

// idle reports whether the followers know all that a heartbeat would tell them, and have answered
// the last one. Replicas that were not heard for an election timeout do not count.
func (c *Core) idle() bool {
	l := &c.lead
	if own, _ := c.durable(); !c.serving() || c.log.chosen < c.log.last() || own != l.claims[c.cfg.Self] {
		return false
	}
	if c.unwritten() != 0 {
		return false
	}
	return c.members.allOthers(func(r ReplicaID) bool {
		p := &l.followers[r]
		return (p.echoed == l.nonce || !c.reachable(r)) && p.acked == l.claims[r]
	})
}

// idleHeartbeat returns the interval of the heartbeats of an idle leader. After a lost one there is
// time for several others, at the usual interval, before a follower misses its leader or a lease
// ends.
func (t *Timing) idleHeartbeat() Duration {
	longest := t.Election / 3
	if t.Lease > 0 {
		longest = min(longest, t.Lease/2)
	}
	return max(1, longest/t.Heartbeat) * t.Heartbeat
}

// reachable reports whether a follower was heard from within an election timeout.
func (c *Core) reachable(r ReplicaID) bool {
	return c.now.Sub(c.lead.followers[r].heard) <= c.cfg.Timing.Election
}

// sendHeartbeat sends a heartbeat with a new nonce to all followers.
func (c *Core) sendHeartbeat() {
	l := &c.lead
	l.nonce++
	l.heartbeatTimes.record(l.nonce, c.now)
	l.claims, l.heartbeatSent = c.currentClaims(), c.now
	hb := Heartbeat{Nonce: l.nonce, Start: c.start, Vector: c.vector, Claims: l.claims, Wall: c.ownWall(), Write: c.overdueWrite()}
	c.learnClaims(claimsIn(c.lastNormal, hb.Claims))
	c.send(Everyone, frame(wire.KindHeartbeat, c.lastNormal, c.log.last(), c.log.chosen, heartbeatBody.Append(nil, &hb)))
}

func (c *Core) stepHeartbeat(m *Message) {
	var hb Heartbeat
	if heartbeatBody.Decode(m.Body, &hb) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	if !c.learnVector(hb.Vector) {
		return
	}
	if m.View < c.promised && c.status != Recovering {
		c.sendAnswer(m.Sender, 0) // tell an old leader that it was replaced
	}
	if c.joinOffered(m, hb.Start) || !c.fromLeader(m) {
		return
	}
	c.learnClaims(claimsIn(m.View, hb.Claims))
	c.learnChosen(m.Chosen)
	if hb.Wall != 0 {
		c.clocks.learn(m.Sender, hb.Wall, c.now)
	}
	if !c.noteWrite(&hb) {
		c.echo(hb.Nonce)
	}
	if m.Op > c.log.last() {
		c.askForGap()
	}
}

// echo answers the heartbeat with a nonce.
func (c *Core) echo(nonce uint64) {
	c.claim(wire.KindEcho, echoBody.Append(nil, &Echo{
		Nonce: nonce, Lease: c.cfg.Timing.Lease, Wall: c.ownWall(), MemoryLimit: c.memoryLimit, Level: c.offeredLevel(),
		Async: c.cfg.async(), OnDisk: c.heldOnDisk(),
	}))
}

func (c *Core) stepEcho(m *Message) {
	var e Echo
	if echoBody.Decode(m.Body, &e) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	p := c.fromFollower(m)
	if p == nil {
		return
	}
	if e.Nonce > c.lead.nonce {
		c.ignore(IgnoredStaleNonce)
		return
	}
	c.sampleEcho(p, e.Nonce)
	p.echoed = max(p.echoed, e.Nonce)
	c.measureQuorum()
	c.clocks.learn(m.Sender, e.Wall, c.now)
	c.presence.followed[m.Sender] = c.now
	p.leaseLength, p.memoryLimit, p.level = e.Lease, e.MemoryLimit, e.Level
	p.disk = followerDisk{op: max(p.disk.op, min(e.OnDisk, c.log.last())), asAcked: !e.Async}
	c.extendLease(p, c.lead.heartbeatTimes.when(e.Nonce))
	if !p.known || m.Op > p.acked {
		c.acked(p, m.Op)
	} else if !c.lead.established {
		c.advanceChosen() // perhaps only the follower's clock was missing
	}
}
