package paxos

import "github.com/anodekv/anode/internal/wire"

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
	case m.Op > last && !c.space.takes(c.now, len(m.Body), &c.cfg.Timing):
		c.ignore(IgnoredNoRoom)
	case m.Op > last+1:
		c.reorder.keep(m.View, m.Op, last+1, m.Body)
		c.ignore(IgnoredGap)
		c.askForGap(m.Chosen)
	case m.Op <= last:
		c.ignore(IgnoredDuplicate)
		c.acknowledge()
	default:
		if !c.appendClaimed(m.Op, m.Body) {
			c.ignore(IgnoredDuplicate) // the offload has acknowledged it and will deliver it
			return
		}
		c.appendReordered(false)
		if wantsAnswer(m, c.log.last()) {
			c.acknowledge()
		}
	}
	c.log.learnChosen(m.Chosen)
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
	case !c.offload.armed || c.status != Normal:
		violated("the offload acted without being armed, status %v", c.status)
	case m.View != c.lastNormal:
		violated("the offload acted in view %d, armed for view %d", m.View, c.lastNormal)
	case m.Op != c.log.last()+1:
		violated("the offload accepted op %d after op %d", m.Op, c.log.last())
	}
	c.offload.tail = m.Op
	c.log.append(m.Body)
	if m.Incarnation == c.vector[m.Sender] {
		c.heardLeader()
	}
	c.log.learnChosen(m.Chosen)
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

// claim sends the leader an acknowledgement of the log, as far as it is durable. It also grants a
// lease.
func (c *Core) claim(kind wire.Kind, body []byte) {
	last, ok := c.durable()
	if !ok {
		return
	}
	c.leases.grant(c.now, c.cfg.Timing.Lease)
	c.send(c.members.leader(c.lastNormal), frame(kind, c.lastNormal, last, c.log.chosen, body))
}

// farBehind returns how many entries a follower lacks that is far behind: more than it can reorder,
// or a window more than logs keep.
func (l *Limits) farBehind() Op { return Op(min(reorderEntries, l.KeepEntries+DefaultLimits().Window)) }

// askForGap asks the leader for the entries that follow this replica's log. It asks once per
// interval, because otherwise every packet behind a gap would cause a request. While the disk lags
// it does not ask: the entries would not count, and the leader takes the last op that does for the
// end of the log. Nor does it ask for what a snapshot has replaced that is not saved yet.
//
// A follower that is far behind the chosen op fetches the entries, many in each frame.
func (c *Core) askForGap(chosen Op) {
	if c.now < c.detector.gapAt || c.xfer.active() || c.journal.lags {
		return
	}
	if last, _ := c.durable(); last < c.log.base {
		return
	}
	if c.space.rests(c.now) {
		return
	}
	c.detector.gapAt = c.now.Add(c.cfg.Timing.Retransmit / 4)
	if chosen > c.log.last()+c.cfg.Limits.farBehind() {
		c.startTransfer(Extend, c.members.leader(c.lastNormal), c.lastNormal, chosen)
		return
	}
	c.claim(wire.KindGap, nil)
}

// fromFollower reports whether a message that only followers of this leader send counts, and
// records that the follower is alive.
func (c *Core) fromFollower(m *Message) bool {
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
		c.heardFollower(m.Sender)
		return true
	}
	return false
}

// stepAccepted handles an acknowledgement, which is cumulative.
func (c *Core) stepAccepted(m *Message) {
	if c.fromFollower(m) && !c.acked(m.Sender, m.Op) {
		c.ignore(IgnoredDuplicate)
	}
}

// acked records that a follower holds the log up to op, and reports whether that is new.
func (c *Core) acked(r ReplicaID, op Op) bool {
	joined := !c.followers.known(r)
	if !c.followers.ack(c.now, r, op, &c.log) {
		return false
	}
	c.leases.acked(r, op)
	c.advanceChosen()
	if joined && !c.lead.established && !c.clocks.suffice(&c.members) && !c.clocks.isMeasured(r) {
		c.sendHeartbeat() // clients would wait for the next one
	}
	return true
}

// advanceChosen raises the chosen op to the highest one that a majority holds.
func (c *Core) advanceChosen() {
	own, _ := c.durable()
	m := &c.members
	q := m.quorumOp(own, c.followers.acked)
	if !c.lead.established && q >= c.start && (m.alone() || m.majorityWithSelf(c.followers.known) && c.clocks.suffice(m)) {
		c.lead.established = true
	}
	if c.lead.sealed != nil {
		q = min(q, c.lead.sealed.Origin.Op-1)
	}
	c.log.chosen = max(c.log.chosen, q)
}

// stepGap sends a follower the entries that it lacks, or a snapshot if the log no longer has them.
func (c *Core) stepGap(m *Message) {
	if !c.fromFollower(m) {
		return
	}
	c.acked(m.Sender, m.Op)
	switch {
	case c.lead.silent:
		c.ignore(IgnoredSilent)
	case c.followers.lateGap(c.now, m.Sender, m.Op, &c.log):
		c.ignore(IgnoredDuplicate)
	case !c.followers.reportGap(c.now, m.Sender, m.Op):
		c.ignore(IgnoredArriving)
	case m.Op < c.log.oldest():
		c.requestSnapshot(m.Sender, Extend, &Fetch{})
	default:
		c.resend(m.Sender, m.Op, c.followers.fillGap(c.now, m.Sender, m.Op, &c.log))
	}
}

// resend sends the entries after an op to one follower.
func (c *Core) resend(to ReplicaID, after Op, bodies [][]byte) {
	for i, body := range bodies {
		c.send(to, frame(wire.KindAccept, c.lastNormal, after+Op(i)+1, c.log.chosen, body))
	}
}
