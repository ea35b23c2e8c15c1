package paxos

import "github.com/anodekv/anode/internal/wire"

// Failure detection. A follower that no longer hears from its leader asks the others first, as in
// Raft's PreVote. So a replica that merely receives nothing neither disturbs the group nor moves to
// a view of its own.

// failureDetector decides whether the leader has failed.
type failureDetector struct {
	heard   Time
	timeout Duration // random, between one and one and a half election timeouts
	gapAt   Time     // the earliest time of the next Gap message

	asking   bool
	nonce    uint64
	askAt    Time
	noLeader [wire.MaxReplicas]bool // replicas that have answered that they have no leader either
	// othersLed has the answers of those that have one.
	othersLed cutSigns
}

// reset starts a new timeout. It is random, so that usually one replica asks first. If several do,
// it does no harm, because all of them move to the same next view.
func (d *failureDetector) reset(now Time, cfg *Config) {
	e := cfg.Timing.Election
	*d = failureDetector{heard: now, timeout: e + Duration(cfg.Rand.Int63n(int64(e/2)))}
}

func (d *failureDetector) heardLeader(now Time, cfg *Config) {
	if d.asking {
		d.reset(now, cfg)
	}
	d.heard = now
}

// hasLeader reports whether this replica leads with a majority, has recently heard from a leader,
// or copies a leader's log.
func (c *Core) hasLeader() bool {
	if c.leads() {
		return !c.lead.silent
	}
	return c.installing() || c.follows() && !c.missed(c.detector.heard, c.cfg.Timing.Election)
}

// tickDetector asks the others after the timeout. A silent leader asks, too. During a survey, a
// follower that has its leader sends probes.
func (c *Core) tickDetector() {
	h := &c.detector
	if probe, at, ok := c.fitness.NextProbe(); ok && c.now >= at && !h.asking {
		c.fitness.Sent(c.now, probe)
		c.tell(Everyone, wire.KindAsk, askBody.Append(nil, &Ask{2 * probe, c.stopping.turn}))
	}
	waits := c.leads() && !c.lead.silent || c.follows() && !c.missed(h.heard, h.timeout)
	if waits || c.now < h.askAt {
		return
	}
	if !h.asking {
		h.asking = true
		h.nonce = c.cfg.Rand.Uint64() | 1
	}
	h.askAt = c.now.Add(c.cfg.Timing.Heartbeat)
	c.tell(Everyone, wire.KindAsk, askBody.Append(nil, &Ask{h.nonce, c.stopping.turn}))
}

func (c *Core) stepAsk(m *Message, a *Ask) {
	if c.status == Recovering {
		c.noticeView(m.View)
		c.ignore(IgnoredWrongStatus)
		return
	}
	c.stopping.turns[m.Sender] = a.Stops
	if a.Nonce%2 == 1 && a.Stops == 0 {
		c.presence.asks[m.Sender].add(c.now, &c.cfg.Timing)
	}
	c.noticeView(m.View)
	c.sendAnswer(m.Sender, a.Nonce)
}

func (c *Core) sendAnswer(to ReplicaID, nonce uint64) {
	a := Answer{Nonce: nonce, HasLeader: c.hasLeader(), Stops: c.stopping.turn}
	c.tell(to, wire.KindAnswer, answerBody.Append(nil, &a))
}

func (c *Core) stepAnswer(m *Message, a *Answer) {
	h := &c.detector
	toStop := c.stopping.record(c.now, m.Sender, a)
	switch {
	case m.View > c.promised && c.fencing && m.View <= c.target:
		c.ignore(IgnoredFencing)
	case m.View > c.promised:
		c.noticeView(m.View)
	case toStop:
	case a.Nonce != 0 && a.Nonce%2 == 0 && c.follows() && m.View == c.lastNormal:
		c.fitness.Answered(c.now, m.Sender, a.Nonce/2)
	case !h.asking || a.Nonce != h.nonce || c.status != Normal || c.fencing:
		c.ignore(IgnoredStaleNonce)
	case a.HasLeader:
		c.ignore(IgnoredHasLeader)
		h.noLeader[m.Sender] = false
		h.othersLed.add(c.now, &c.cfg.Timing)
	case h.noLeader[m.Sender]:
		c.ignore(IgnoredDuplicate)
	default:
		h.noLeader[m.Sender] = true
		if c.members.majorityWithSelf(func(r ReplicaID) bool { return h.noLeader[r] }) {
			c.leaveView(c.members.preferring(c.promised+1, func(r ReplicaID) bool { return !c.absent[r] && !c.fitness.Avoids(r) }))
		}
	}
}

// noticeView joins a view that another replica has promised, if it is higher than this replica's.
func (c *Core) noticeView(v View) {
	switch {
	case c.status == Recovering:
		if c.recovery.noticeView(v) {
			c.xfer.abort() // a log from an older view is useless
		}
	case v > c.promised && !(c.fencing && v <= c.target):
		c.leaveView(v)
	}
}

// leaveView begins to change to the first view from v on whose leader has its state. If the status
// is Normal, it first fences the offload.
func (c *Core) leaveView(v View) {
	v = c.members.nextLedBy(v, func(r ReplicaID) bool { return !c.absent[r] })
	switch {
	case c.status == Changing:
		c.startViewChange(v)
	case c.fencing:
		c.target = max(c.target, v)
	default:
		c.fencing, c.target = true, v
		c.out.Fence = true
	}
}
