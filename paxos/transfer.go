package paxos

import "github.com/anodekv/anode/paxos/wire"

// Log transfer between replicas. The receiver keeps the entries aside until they are complete, and
// then replaces its log in one step. If it dropped the end of its log first, and then voted in
// another view change, it would have forgotten ops that it has acknowledged.

// transfer is the receiver's state of a log transfer.
type transfer struct {
	purpose Purpose
	source  ReplicaID
	view    View
	// from is the chosen op of this replica, or the op of the staged snapshot. The entries after it
	// are copied. It does not change until the copy is installed.
	from   Op
	need   Op // the copy is complete when it reaches this op
	chosen Op // known to be chosen at the source
	bodies [][]byte
	askAt  Time
	// retryDelay is how long to wait for an answer before the request is repeated. It grows if no
	// answer arrives, and if one arrives twice, which shows that the first was only slow.
	retryDelay Duration
	// trip is added to retryDelay while no part of the answer has arrived.
	trip fetchTrip
}

// fetchDoublings bounds how often retryDelay is doubled, so that lost data is requested again
// within an election timeout.
const fetchDoublings = 3

// backOffFetch increases retryDelay.
func (c *Core) backOffFetch(x *transfer) {
	x.retryDelay = min(2*x.retryDelay, c.cfg.Timing.maxFetchDelay())
}

func (t *Timing) maxFetchDelay() Duration { return min(t.Retransmit<<fetchDoublings, t.RetransmitMax) }

func (x *transfer) have() Op { return x.from + Op(len(x.bodies)) }

// startTransfer begins to copy the entries after the chosen op. The entries up to it are the same
// on all replicas.
func (c *Core) startTransfer(purpose Purpose, source ReplicaID, view View, need Op) {
	c.detector.heard = c.now
	x := &transfer{purpose: purpose, source: source, view: view, from: c.log.chosen, chosen: c.log.chosen, need: need, retryDelay: c.cfg.Timing.Retransmit}
	c.xfer = x
	c.resumeSnapshot()
	if c.copied.from == x.from {
		x.bodies = c.copied.bodies
		x.chosen = x.have()
	}
	c.proceed()
}

// leftover has the chosen entries after an op that an aborted transfer has copied.
type leftover struct {
	from   Op
	bodies [][]byte
}

// proceed fetches the missing entries, or completes the transfer.
func (c *Core) proceed() {
	switch x := c.xfer; {
	case x.have() < x.need:
		c.fetch()
	case x.purpose == Extend && c.fencing:
		// Either the replica leaves the view, which ends the transfer, or the fence for this
		// transfer is pending.
	case x.purpose == Extend:
		c.fencing, c.target = true, c.promised
		c.out.Fence = true
	default:
		c.finishTransfer()
	}
}

// installing reports whether this replica is copying a leader's log and has recently received a
// part of it. Until the copy is complete, or nothing more arrives, it need not send anything else.
func (c *Core) installing() bool {
	return c.xfer != nil && c.xfer.purpose == Install && c.now.Sub(c.detector.heard) <= c.cfg.Timing.Election
}

// dropTransfer aborts the transfer. The chosen entries that it has copied are valid in every view,
// and the next transfer continues after them. Otherwise a long transfer would begin again with
// every view change.
func (c *Core) dropTransfer() {
	if x := c.xfer; x != nil {
		c.copied = leftover{x.from, x.bodies[:min(x.chosen, x.have())-x.from]}
	}
	c.xfer = nil
}

func (c *Core) fetch() {
	x := c.xfer
	x.askAt = c.now.Add(min(x.trip.Timeout(x.retryDelay), c.cfg.Timing.maxFetchDelay()))
	if c.snapshot.done && !c.snapshot.staged {
		return // the owner is still verifying the snapshot
	}
	x.trip.asked(c.now)
	f := Fetch{Purpose: x.purpose}
	if i := &c.snapshot; i.op != 0 && !i.staged {
		f.At, f.Offset, f.Cursor, f.Skip = i.op, i.offset, i.cursor, i.skip
		i.asked = i.offset
	}
	c.send(x.source, frame(wire.KindFetch, x.view, x.have(), c.log.chosen, fetchBody.Append(nil, &f)))
}

// resendFetch repeats the request if no answer has arrived in time.
func (c *Core) resendFetch() {
	if x := c.xfer; x != nil && c.now >= x.askAt {
		c.backOffFetch(x)
		c.fetch()
	}
}

// stepFetch sends a burst of entries. The log of a voter does not change until its view is open,
// and the log of a leader only grows. So the bursts of one transfer fit together.
func (c *Core) stepFetch(m *Message) {
	var f Fetch
	if fetchBody.Decode(m.Body, &f) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	c.noticeView(m.View)
	voter := f.Purpose == Collect && c.status == Changing && m.Sender == c.members.leader(m.View)
	leader := (f.Purpose == Install || f.Purpose == Extend) && c.leads()
	switch {
	case m.View != c.promised:
		c.ignore(IgnoredOldView)
	case !voter && !leader:
		c.ignore(IgnoredWrongStatus)
	default:
		if leader {
			c.lead.followers[m.Sender].heard = c.now // a replica that copies the log counts as a follower
		}
		c.repin(m.Sender)
		if f.At != 0 || m.Op < c.log.base {
			c.requestSnapshot(m.Sender, f.Purpose, &f)
		} else {
			c.sendEntries(m.Sender, f.Purpose, m.Op)
		}
	}
}

func (c *Core) sendEntries(to ReplicaID, purpose Purpose, op Op) {
	p, bytes := &c.lead.followers[to], 0
	if p.arriving(c.now) && op == p.copyFrom {
		c.ignore(IgnoredArriving)
		return
	}
	p.copyFrom, p.arriveBy = op, 0 // it has received everything before this op
	frames, limit, end := c.cfg.Limits.Burst, c.cfg.Limits.BatchBytes, c.log.last()
	if op < p.bursts.op {
		// The answer ends where the earlier one does. If both brought new entries, each would cause
		// another request, and so on.
		end = min(end, p.bursts.op)
	} else if usual, more := min(frames*limit, burstBytes), c.takeExtra(p); more.bytes > usual/2 {
		// A long burst is one frame, because small frames would overtake large ones.
		frames, limit = 1, usual+more.bytes
	}
	defer func() {
		p.sent(c.now, bytes)
		p.bursts.op = max(p.bursts.op, op)
	}()
	for left := frames - 1; left >= 0; left-- {
		bodies, size := c.chunk(op, end, limit)
		if len(bodies) == 0 {
			return
		}
		if bytes += size; bytes >= burstBytes || op+Op(len(bodies)) == p.bursts.op {
			left = 0
		}
		e := Entries{Purpose: purpose, Bodies: bodies, Left: left}
		c.send(to, frame(wire.KindEntries, c.promised, op, c.log.chosen, entriesBody.Append(nil, &e)))
		op += Op(len(bodies))
	}
}

// chunk returns the entries after op and up to end that fit into limit bytes, and their size. It
// returns at least one entry, if there is one.
func (c *Core) chunk(op, end Op, limit int) (bodies [][]byte, size int) {
	size = batchOverhead
	for op < end {
		op++
		body := c.log.at(op)
		next := size + len(body) + commandOverhead
		if len(bodies) > 0 && next > limit {
			break
		}
		size = next
		bodies = append(bodies, body)
	}
	return bodies, size
}

func (c *Core) stepEntries(m *Message) {
	var e Entries
	if entriesBody.Decode(m.Body, &e) != nil || len(e.Bodies) == 0 {
		c.ignore(IgnoredMalformed)
		return
	}
	x := c.xfer
	switch {
	case x == nil || m.View != x.view || m.Sender != x.source || e.Purpose != x.purpose:
		c.ignore(IgnoredWrongStatus)
		return
	case c.fencing:
		c.ignore(IgnoredFencing)
		return
	case m.Op+Op(len(e.Bodies)) <= x.have():
		x.trip.answeredTwice()
		c.backOffFetch(x)
		c.ignore(IgnoredGap)
		return
	case m.Op > x.have():
		c.ignore(IgnoredGap)
		return
	}
	// A long burst can arrive after the answer to a repeated request, which has its first entries.
	x.bodies = append(x.bodies, e.Bodies[x.have()-m.Op:]...)
	c.presence.copied += uint64(len(m.Body))
	c.progressed(m)
	if x.have() >= x.need || e.Left == 0 {
		c.proceed()
	}
}

// progressed records that a part of the copy has arrived. It counts as a sign of life of the
// source, and postpones the next request.
func (c *Core) progressed(m *Message) {
	x := c.xfer
	x.trip.answered(c.now)
	x.retryDelay = c.cfg.Timing.Retransmit
	x.askAt = c.now.Add(x.retryDelay)
	x.chosen = max(x.chosen, m.Chosen)
	c.detector.heard = c.now
	if c.status == Changing {
		c.extendDeadline()
	}
}

// finishTransfer replaces the end of the log by the copy and sets the status to Normal, in one
// step.
func (c *Core) finishTransfer() {
	x := c.xfer
	c.xfer = nil
	assert(x.view == c.promised, "a log transfer of view %d completes in view %d", x.view, c.promised)
	if c.snapshot.staged {
		c.restoreSnapshot(x.bodies)
	} else {
		assert(x.from == c.log.chosen, "the chosen op changed from %d to %d during a log transfer", x.from, c.log.chosen)
		c.log.replaceTail(x.from, x.bodies)
		c.journal.recordReplaced(x.from)
	}
	if x.purpose == Collect {
		c.takeOver()
		return
	}
	c.become(Normal)
	c.enterView()
	c.acknowledge()
}
