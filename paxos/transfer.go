package paxos

import (
	"math"

	"github.com/anodekv/anode/internal/wire"
)

// Log transfer between replicas. The [receiver] keeps the entries aside until they are complete,
// and the replica then replaces its log in one step. If it dropped the end of its log first, and
// then voted in another view change, it would have forgotten ops that it has acknowledged.

// startTransfer begins to copy the log of a source, up to the op need.
func (c *Core) startTransfer(purpose Purpose, source ReplicaID, view View, need Op) {
	if c.log.choseBeyond(need, c.conf.entered) {
		c.out.Differs = true
		return
	}
	if c.space.rests(c.now) {
		return
	}
	c.detector.heard = c.now
	c.xfer.begin(purpose, source, view, c.log.chosen, need, &c.cfg.Timing)
	c.proceed()
}

// proceed fetches the missing entries, or completes the transfer.
func (c *Core) proceed() {
	switch {
	case c.xfer.runs(Learn):
		c.takeChosen()
	case !c.fencing && !c.space.takes(c.now, c.xfer.copiedBytes(), &c.cfg.Timing):
		c.xfer.reset()
	case !c.xfer.complete():
		c.fetch()
	case !c.xfer.runs(Extend):
		c.finishTransfer()
	case c.fencing:
		// Either the replica leaves the view, which ends the transfer, or the fence for this
		// transfer is pending.
	default:
		c.fencing, c.target = true, c.promised
		c.out.Fence = true
	}
}

// installing reports whether this replica is copying a leader's log and has recently received a
// part of it. Until the copy is complete, or nothing more arrives, it need not send anything else.
func (c *Core) installing() bool {
	return c.xfer.runs(Install) && !c.missed(c.detector.heard, c.cfg.Timing.Election)
}

func (c *Core) fetch() {
	if e, ok := c.xfer.request(c.now, c.log.chosen, c.learning.source, &c.cfg.Timing); ok {
		c.send(e.To, e.Frame)
	}
}

// resendFetch retransmits the request if no answer has arrived in time.
func (c *Core) resendFetch() {
	if c.xfer.timedOut(c.now, &c.cfg.Timing) {
		c.fetch()
	}
}

// stepFetch sends a burst of entries. The log of a voter does not change until its view is open,
// and the log of a leader only grows. So the bursts of one transfer fit together.
func (c *Core) stepFetch(m *Message, f *Fetch) {
	c.rooms[m.Sender] = f.Room
	c.noticeView(m.View)
	voter := f.Purpose == Collect && c.status == Changing && m.Sender == c.members.leader(m.View)
	leader := (f.Purpose == Install || f.Purpose == Extend) && c.leads()
	switch {
	case m.View != c.promised:
		c.ignore(IgnoredOldView)
	case !voter && !leader:
		c.ignore(IgnoredWrongStatus)
	default:
		c.followers.hear(c.now, m.Sender) // a replica that copies the log counts as a follower
		c.followers.fetched(c.now, m.Sender, m.Op, &c.log)
		c.answerFetch(m.Sender, m.Op, f)
	}
}

func (c *Core) answerFetch(to ReplicaID, op Op, f *Fetch) {
	switch {
	case f.At == 0 && op >= c.log.oldest():
		c.sendEntries(to, f.Purpose, op)
	case c.followers.lateFetch(c.now, to, op, f, &c.log):
		c.ignore(IgnoredDuplicate)
	default:
		c.requestSnapshot(to, f.Purpose, f)
	}
}

func (c *Core) sendEntries(to ReplicaID, purpose Purpose, op Op) {
	burst, ok := c.followers.fetchBurst(c.now, to, op, &c.log)
	if !ok {
		c.ignore(IgnoredArriving)
	}
	c.sendBurst(to, purpose, op, burst)
}

// sendBurst sends frames with the entries after op.
func (c *Core) sendBurst(to ReplicaID, purpose Purpose, op Op, burst []Entries) {
	for i := range burst {
		e := &burst[i]
		e.Purpose = purpose
		_, size := fit(e.Bodies, math.MaxInt, 0)
		c.send(to, frame(wire.KindEntries, c.promised, op, c.log.chosen, entriesBody.Append(c.chunks.get(c.now, size), e)))
		op += Op(len(e.Bodies))
	}
}

func (c *Core) stepEntries(m *Message, e *Entries) {
	if len(e.Bodies) == 0 {
		c.ignore(IgnoredMalformed)
		return
	}
	if !c.fromSource(m, e.Purpose) {
		return
	}
	a := c.xfer.addEntries(c.now, m, e, &c.cfg.Timing)
	c.noteArrival(a)
	if a != outOfOrder {
		c.presence.copied += uint64(len(m.Body))
	}
	if a == takenLast {
		c.proceed()
	}
}

// fromSource reports whether a message is a part of the copy, and may be taken now.
func (c *Core) fromSource(m *Message, purpose Purpose) bool {
	switch {
	case !c.xfer.expects(m, purpose):
		c.ignore(IgnoredWrongStatus)
	case c.fencing:
		c.ignore(IgnoredFencing)
	default:
		return true
	}
	return false
}

// noteArrival counts a part of the copy that was taken as a sign of life of the source.
func (c *Core) noteArrival(a arrival) {
	switch a {
	case outOfOrder:
		c.ignore(IgnoredGap)
	case outdated:
	case taken, takenLast:
		c.detector.heard = c.now
		if c.status == Changing {
			c.extendDeadline()
		}
	}
}

// finishTransfer replaces the end of the log by the copy and sets the status to Normal, in one
// step.
func (c *Core) finishTransfer() {
	x, snapshot := c.xfer.finish(0)
	assert(x.view == c.promised, "a log transfer of view %d completes in view %d", x.view, c.promised)
	if snapshot != 0 {
		c.restoreSnapshot(snapshot, x.bodies)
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

// finishExtend completes a transfer to a follower in status Normal, after the offload was fenced
// and drained. Entries that the drain has delivered stay in the log. If the log now reaches beyond
// the snapshot, the snapshot is dropped.
func (c *Core) finishExtend() {
	last := c.log.last()
	x, snapshot := c.xfer.finish(last)
	if snapshot != 0 {
		c.restoreSnapshot(snapshot, x.bodies)
	} else if last < x.have() {
		c.log.bodies = append(c.log.bodies, x.bodies[last-x.from:]...)
	}
	c.log.learnChosen(x.chosen)
	c.detector.reset(c.now, &c.cfg)
	c.offload.arm(c.log.last())
	c.acknowledge()
}
