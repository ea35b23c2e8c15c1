package paxos

import (
	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/paxos/wire"
)

// Normal operation (VR Revisited, section 4.1). The leader sends log entries, followers append them
// in order and acknowledge them, and the leader counts the acknowledgements.

// stepAccept handles an entry from the leader. A follower acknowledges an entry that it already
// holds again, because the first acknowledgement may have been lost.
func (c *Core) stepAccept(m *Message) {
	if !c.fromLeader(m) {
		return
	}
	last := c.log.last()
	switch {
	case m.Op > last+1:
		c.reorder.keep(m.View, m.Op, last+1, m.Body)
		c.ignore(IgnoredGap)
		c.askForGap()
	case m.Op <= last:
		c.ignore(IgnoredDuplicate)
		c.acknowledge()
	default:
		if !c.appendClaimed(m.Op, m.Body) {
			c.ignore(IgnoredDuplicate) // the offload has acknowledged it and will deliver it
			return
		}
		c.appendReordered(false)
		c.acknowledge()
	}
	c.learnChosen(m.Chosen)
}

// appendReordered appends entries that arrived early and are now next in the log. If acknowledge is
// set, it also acknowledges them. Ready calls it so, because the offload may have delivered the
// entries that were missing.
func (c *Core) appendReordered(tell bool) {
	if c.reorder.count == 0 || !c.follows() {
		return
	}
	grown := false
	for {
		op := c.log.last() + 1
		body, ok := c.reorder.find(c.lastNormal, op)
		if !ok || !c.appendClaimed(op, body) {
			break
		}
		c.reorder.forget(op)
		grown = true
	}
	if grown && tell {
		c.acknowledge()
	}
}

// appendAcked appends an entry that the offload has acknowledged in the name of this replica. It
// does so while a fence is pending, too: the log must contain every acknowledged entry before the
// view changes.
func (c *Core) appendAcked(m *Message) {
	switch {
	case m.Kind != wire.KindAccept:
		violated("the offload accepted a %v", m.Kind)
	case !c.armed || c.status != Normal:
		violated("the offload acted without being armed, status %v", c.status)
	case m.View != c.lastNormal:
		violated("the offload acted in view %d, armed for view %d", m.View, c.lastNormal)
	case m.Op != c.log.last()+1:
		violated("the offload accepted op %d after op %d", m.Op, c.log.last())
	}
	c.tail = m.Op
	c.log.append(m.Body)
	if m.Incarnation == c.vector[m.Sender] {
		c.heardLeader()
	}
	c.learnChosen(m.Chosen)
}

// fromLeader reports whether a message comes from the leader that this replica follows, and records
// that the leader is alive. It handles messages of other views itself.
func (c *Core) fromLeader(m *Message) bool {
	switch {
	case m.View > c.promised:
		c.noticeView(m.View)
		c.ignore(IgnoredFutureView)
	case m.View < c.promised:
		c.ignore(IgnoredOldView)
	case m.Sender != c.members.leader(m.View):
		c.ignore(IgnoredNotLeader)
	case c.fencing:
		c.ignore(IgnoredFencing)
	case c.status != Normal:
		c.ignore(IgnoredWrongStatus)
	default:
		c.heardLeader()
		return true
	}
	return false
}

// acknowledge acknowledges the whole log. If a part of it is not on disk yet, [Core.Synced] does it
// later.
func (c *Core) acknowledge() {
	if last, _ := c.durable(); last == c.log.last() {
		c.claim(wire.KindAccepted, nil)
	}
}

// askForGap asks the leader for the entries that follow this replica's log. It asks once per
// interval, because otherwise every packet behind a gap would cause a request. While the disk lags
// it does not ask: the entries would not count, and the leader takes the last op that does for the
// end of the log.
func (c *Core) askForGap() {
	if c.now < c.detector.gapAt || c.xfer != nil || c.journal.lags {
		return
	}
	c.detector.gapAt = c.now.Add(c.cfg.Timing.Retransmit / 4)
	c.claim(wire.KindGap, nil)
}

// learnChosen raises the chosen op to the one that the leader reports, as far as this log reaches.
func (c *Core) learnChosen(op Op) {
	c.log.chosen = max(c.log.chosen, min(op, c.log.last()))
}

// progress is what the leader knows about one follower in its view.
type progress struct {
	// known: the follower has acknowledged something, so its status is Normal in this view.
	known bool
	// acked is the op up to which the follower holds all entries. Invariant: acked <= last.
	acked       Op
	heard       Time
	echoed      uint64   // the highest nonce of a heartbeat that it answered
	probeReply  uint64   // the highest nonce of a read-index probe that it answered
	resendAt    Time     // when to send unacknowledged entries again
	resendDelay Duration // the margin of resendAt, see [Core.resendTime]
	roundTrip   rtt.Estimate
	repair      repair
	// arriveBy is when the large entries on their way should have arrived. Nothing is sent again
	// before. It is also used for a voter that sends its log to a new leader.
	arriveBy Time
	copyFrom Op // the op after which the last burst of a log transfer began
	// expected is the size of the new entries that arriveBy includes. lastLarge is the last large
	// entry that was sent, and resent the end of the last burst that was sent again.
	expected          int
	lastLarge, resent Op
	// repairingUntil is the time until which it counts as catching up, after it has reported a gap.
	repairingUntil Time
	bursts         bursts

	// leaseFrom is when the latest message that it answered was first sent, or 0. leaseLength is
	// the length of the leases that it grants.
	leaseFrom   Time
	leaseLength Duration

	memoryLimit int64      // see [Echo]
	level       wire.Level // see [Echo]
	disk        followerDisk
}

// fromFollower returns the progress of the sender, for messages that only followers of this leader
// send. It records that the follower is alive. It returns nil if the message is to be ignored.
func (c *Core) fromFollower(m *Message) *progress {
	switch {
	case m.View > c.promised:
		c.noticeView(m.View)
		c.ignore(IgnoredFutureView)
	case m.View < c.promised:
		c.ignore(IgnoredOldView)
	case !c.leads():
		c.ignore(IgnoredNotFollower)
	case m.Op > c.log.last():
		c.ignore(IgnoredAboveLast)
	default:
		p := &c.lead.followers[m.Sender]
		p.heard = c.now
		return p
	}
	return nil
}

// stepAccepted handles an acknowledgement, which is cumulative.
func (c *Core) stepAccepted(m *Message) {
	if p := c.fromFollower(m); p != nil {
		c.acked(p, m.Op)
	}
}

func (c *Core) acked(p *progress, op Op) {
	if p.known && op <= p.acked {
		c.ignore(IgnoredDuplicate)
		return
	}
	p.known = true
	p.acked = max(p.acked, op)
	c.extendLease(p, c.lead.opTimes.when(uint64(op)))
	p.resendDelay = c.cfg.Timing.Retransmit
	p.resendAt = c.resendTime(p)
	c.arrived(p)
	c.advanceChosen()
}

// advanceChosen raises the chosen op to the highest one that a majority holds.
func (c *Core) advanceChosen() {
	q := c.quorumOp()
	known := func(r ReplicaID) bool { return c.lead.followers[r].known }
	if q >= c.start && (c.members.alone() || c.members.majorityWithSelf(known) && c.members.isMajority(c.clocks.count())) {
		c.lead.established = true
	}
	c.log.chosen = max(c.log.chosen, q)
}

// quorumOp returns the highest op that a majority holds in this view.
func (c *Core) quorumOp() Op {
	own, _ := c.durable()
	return c.members.quorumOp(own, func(r ReplicaID) Op { return c.lead.followers[r].acked })
}

// stepGap sends a follower the entries that it lacks.
func (c *Core) stepGap(m *Message) {
	p := c.fromFollower(m)
	if p == nil {
		return
	}
	if !p.known || m.Op > p.acked {
		c.acked(p, m.Op)
	}
	if c.lead.silent {
		c.ignore(IgnoredSilent)
		return
	}
	if p.arriving(c.now) || p.repair.crosses(c.now, m.Op) {
		c.ignore(IgnoredArriving)
		return
	}
	if m.Op < c.log.base {
		p.beginRepair(c.now, m.Op)
		c.requestSnapshot(m.Sender, Extend, &Fetch{})
		return
	}
	c.resend(m.Sender, m.Op)
	p.repairingUntil = max(c.now, p.arriveBy, p.repair.until).Add(c.throttleTime())
	p.resendAt = c.resendTime(p)
}

// resend sends a burst of the entries after op to one follower, as Accept messages in order. It
// sends nothing if the log no longer has them. The follower may hold more than it has acknowledged;
// if it does need those entries, it reports the gap.
func (c *Core) resend(to ReplicaID, op Op) {
	if op < c.log.base {
		return
	}
	p := &c.lead.followers[to]
	p.beginRepair(c.now, op)
	var more extra
	if op >= p.bursts.op {
		more = c.takeExtra(p)
	}
	end, bytes := min(c.log.last(), op+Op(c.cfg.Limits.Burst+more.entries)), 0
	for op < end && bytes < burstBytes+more.bytes {
		op++
		body := c.log.at(op)
		bytes += len(body)
		c.send(to, frame(wire.KindAccept, c.lastNormal, op, c.log.chosen, body))
	}
	p.sent(c.now, bytes)
	p.resent, p.bursts.op = op, max(p.bursts.op, op)
}

// resendDue resends entries that followers have not acknowledged in time, with exponential
// back-off.
func (c *Core) resendDue() {
	last := c.log.last()
	for _, r := range c.members.all() {
		p := &c.lead.followers[r]
		if !p.known || p.acked >= last || c.now < p.resendAt || p.arriving(c.now) {
			continue
		}
		c.resend(r, p.acked)
		p.resendDelay = min(2*p.resendDelay, c.cfg.Timing.RetransmitMax)
		p.resendAt = c.resendTime(p)
	}
}
