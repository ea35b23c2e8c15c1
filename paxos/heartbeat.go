package paxos

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
	"github.com/anodekv/anode/paxos/fitness"
)

// Leadership: heartbeats and their echoes. A heartbeat shows the followers that the leader is
// alive, and reports the chosen op when no entries are sent. An echo shows the leader that the
// follower is alive, and renews its lease.

// leaderState is the state of a leader in one view.
type leaderState struct {
	// established: a majority holds the log with which the view began. The leader serves no client
	// before, because it may not have applied all ops that were chosen in earlier views.
	// It also waits until it has measured the clocks of f followers.
	established bool
	began       Time
	// silent: the leader has heard from fewer than f followers for an election timeout. It then
	// sends nothing more in this view, so that followers which still receive its messages elect
	// another leader.
	silent bool
	// sealed is the change of members with which the log ends, or nil.
	sealed *reconfigure

	// nonce is that of the last heartbeat, or 0, and claims has what the heartbeat said that each
	// replica holds.
	nonce          uint64
	claims         []Op
	heartbeatSent  Time
	heartbeatTimes sendTimes

	// resting has the followers without room that the last heartbeat has spared.
	resting fitness.Set

	queue queue // commands that wait for the window or the throttle
	stall stall
	disks diskWait
	// pathBytes is set by [Core.SetPathBytes].
	pathBytes int
	// logged counts the commands that have left the queue for the log.
	logged uint64
	step   Batch // that waits for the window if Stepped is set, see [Core.LogStep]
	batch  Batch // the batch that is being encoded; a field to avoid an allocation
}

// resetLeader forgets the state of a leader. All replicas count as heard at a time.
func (c *Core) resetLeader(heard Time) {
	c.lead = leaderState{}
	c.followers.reset(heard)
	c.reads.reset()
	c.leases.reset()
}

func (c *Core) startLeading() {
	c.resetLeader(c.now)
	c.space.spared = false
	c.lead.began, c.lead.heartbeatTimes = c.now, newSendTimes(nonceMemory)
	if c.cfg.Timing.Lease > 0 && !c.members.alone() {
		c.leases.start(c.cfg.Limits.Window)
	}
	c.start = c.log.last()
	c.presence.strain.patience.keep(c.now) // the work may be in the log that it takes over
	c.lead.sealed = c.conf.lastChange(&c.log)
	c.advanceChosen()
}

func (c *Core) tickLeading() {
	if c.lead.silent {
		return
	}
	if !c.members.majorityWithSelf(c.present) {
		c.lead.silent, c.lead.queue = true, queue{}
		c.reads.drop()
		return
	}
	if c.now >= c.heartbeatDue() {
		c.sendHeartbeat()
	}
	c.followers.adjustThrottle(c.now, &c.log)
	c.lead.stall.observe(c.now, c.log.chosen, c.log.last())
	if c.reads.timedOut(c.now, c.followers.roundTrip()) {
		c.send(Everyone, c.reads.probe(c.lastNormal))
	}
	for _, r := range c.members.others() {
		after, bodies := c.followers.overdue(c.now, r, &c.log)
		if !c.lead.resting.Has(r) {
			c.resend(r, after, bodies)
		}
	}
}

// heartbeatDue returns when to send the next heartbeat. All leaders of a node send theirs at the
// same moments, at multiples of the interval, so that a node without load wakes up for all of its
// shards at once.
func (c *Core) heartbeatDue() Time {
	l, interval := &c.lead, c.cfg.Timing.Heartbeat
	if l.nonce == 0 {
		return c.now
	}
	if c.idle() && !c.fitness.Findings().Survey {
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
	return c.unwritten() == 0 && c.followers.answered(c.now, l.nonce, l.claims)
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

// RoundTrip returns the average time in which f followers answered while this replica last led, or
// 0 if that is not known.
func (c *Core) RoundTrip() Duration { return c.followers.roundTrip().Smoothed() }

// sendHeartbeat sends a heartbeat with a new nonce to all followers.
func (c *Core) sendHeartbeat() {
	l := &c.lead
	l.nonce++
	held, counts := c.durable()
	c.presence.observeLag(c.now, c.clocks.wall(c.cfg.Self, c.now), c.log.chosen, held, counts && !c.journal.lags, &c.cfg.Timing)
	l.heartbeatTimes.record(l.nonce, c.now)
	l.claims, l.heartbeatSent = c.currentClaims(), c.now
	hb := Heartbeat{Nonce: l.nonce, Start: c.start, Vector: c.vector, Claims: l.claims, Wall: c.clocks.wall(c.cfg.Self, c.now), Write: l.disks.overdue(c.now, c.unwritten())}
	hb.Patience = c.presence.strain.patience.extra
	hb.Odd = c.followers.odd()
	hb.Findings = c.fitness.Findings()
	c.Disks().tellSpace(&hb)
	c.fitness.Sent(c.now, l.nonce)
	if hb.Patience > 0 {
		c.fitness.Busy(c.now)
	}
	c.claims.learn(&c.members, claimsIn(c.lastNormal, hb.Claims))
	c.send(Everyone, frame(wire.KindHeartbeat, c.lastNormal, c.log.last(), c.log.chosen, heartbeatBody.Append(nil, &hb)))
}

func (c *Core) stepHeartbeat(m *Message, hb *Heartbeat) {
	if !c.learnVector(hb.Vector) {
		return
	}
	if m.View < c.promised && c.status != Recovering {
		c.sendAnswer(m.Sender, 0) // tell an old leader that it was replaced
	}
	c.Disks().learnSpace(m, hb)
	if c.joinOffered(m, hb.Start) || !c.fromLeader(m) {
		return
	}
	if hb.Odd&(1<<c.cfg.Self) != 0 && hb.Vector[c.cfg.Self] == c.incarnation {
		c.out.Differs = true
	}
	c.presence.strain.patience.learn(hb.Patience)
	c.fitness.Learn(c.now, hb.Findings)
	c.claims.learn(&c.members, claimsIn(m.View, hb.Claims))
	c.log.learnChosen(m.Chosen)
	held, counts := c.durable()
	// A heartbeat for an earlier incarnation has waited in the socket while the data was loaded.
	current := hb.Vector[c.cfg.Self] == c.incarnation
	c.presence.observeLag(c.now, hb.Wall, m.Chosen, held, current && counts && !c.journal.lags, &c.cfg.Timing)
	if hb.Wall != 0 {
		c.clocks.learn(m.Sender, hb.Wall, c.now)
	}
	if !c.noteWrite(hb) {
		c.echo(hb.Nonce)
	}
	c.xfer.endOvertaken(c.log.last())
	if m.Op > c.log.last() {
		c.askForGap(m.Chosen)
	}
}

// echo answers the heartbeat with a nonce.
func (c *Core) echo(nonce uint64) {
	room, later := c.space.report(c.now)
	c.claim(wire.KindEcho, echoBody.Append(nil, &Echo{
		Nonce: nonce, Lease: c.cfg.Timing.Lease, Wall: c.clocks.wall(c.cfg.Self, c.now), MemoryLimit: c.memoryLimit, Level: c.cfg.Levels.offered(),
		Async: c.cfg.async(), OnDisk: c.heldOnDisk(), Behind: !c.presence.lag.inStep,
		Applied: c.digests.last.op, Digest: c.digests.last.sum, Report: c.fitness.Report(c.now),
		DiskRoom: room, LaterRoom: later,
	}))
}

func (c *Core) stepEcho(m *Message, e *Echo) {
	if !c.fromFollower(m) {
		return
	}
	if e.Nonce > c.lead.nonce {
		c.ignore(IgnoredStaleNonce)
		return
	}
	sent := c.lead.heartbeatTimes.when(e.Nonce)
	c.followers.echo(c.now, m.Sender, e, sent, c.log.last())
	c.leases.echoed(m.Sender, sent, e.Lease)
	c.clocks.learn(m.Sender, e.Wall, c.now)
	if sent != 0 {
		c.clocks.measure(m.Sender, e.Wall, sent)
	} else if e.Nonce != 0 && !c.lead.established { // its heartbeat is forgotten, but was of this view
		c.clocks.measure(m.Sender, e.Wall, c.lead.began)
	}
	c.fitness.Answered(c.now, m.Sender, e.Nonce)
	c.fitness.Reported(m.Sender, e.Report)
	c.presence.followed[m.Sender] = c.now
	c.presence.asks[m.Sender] = cutSigns{}
	c.presence.noteBehind(c.now, m.Sender, e.Behind)
	c.followers.compare(m.Sender, &c.digests, stateDigest{e.Applied, e.Digest}, c.formation.Epoch)
	if c.followers.outvotesLeader(m.Sender) {
		c.out.Differs = true
	}
	if !c.acked(m.Sender, m.Op) && !c.lead.established {
		c.advanceChosen() // perhaps only the follower's clock was missing
	}
}

// Heartbeats and echoes have codecs without reflection, because a node has hundreds of them each
// second for each shard. A field that is added to one of these types must be added here, too.

func (h *Heartbeat) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(9, h.Spared != 0, h.DataBytes != 0)
	codec.Uint(&c, &h.Nonce)
	codec.Uint(&c, &h.Start)
	codec.UintList(&c, &h.Vector)
	codec.UintList(&c, &h.Claims)
	codec.Int(&c, &h.Wall)
	codec.Uint(&c, &h.Write)
	codec.Int(&c, &h.Patience)
	codec.Uint(&c, &h.Odd)
	c.Nested(h.Findings.Fields)
	if optional > 0 {
		codec.Uint(&c, &h.Spared)
	}
	if optional > 1 {
		codec.Int(&c, &h.DataBytes)
	}
	return c.End()
}

func (e *Echo) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(11, e.DiskRoom != 0, e.LaterRoom != 0)
	codec.Uint(&c, &e.Nonce)
	codec.Int(&c, &e.Lease)
	codec.Int(&c, &e.Wall)
	codec.Int(&c, &e.MemoryLimit)
	codec.Uint(&c, &e.Level)
	c.Bool(&e.Async)
	codec.Uint(&c, &e.OnDisk)
	c.Bool(&e.Behind)
	codec.Uint(&c, &e.Applied)
	codec.Uint(&c, &e.Digest)
	c.Nested(e.Report.Fields)
	if optional > 0 {
		codec.Int(&c, &e.DiskRoom)
	}
	if optional > 1 {
		codec.Int(&c, &e.LaterRoom)
	}
	return c.End()
}
