package paxos

import "github.com/anodekv/anode/paxos/wire"

// Recovery of a replica that has lost its state (VR Revisited, section 4.3, with the crash vectors
// of DISC 2017). It must not vote or acknowledge anything before it holds all entries that it, or
// its offload, may have acknowledged earlier. The present leader holds all of them.

// recoveryState is the state of a recovery.
type recoveryState struct {
	nonce    uint64
	repeatAt Time
	// highest is the highest view that this replica has promised or heard of.
	highest View
	replies [wire.MaxReplicas]*recoverAnswer
}

// recoverAnswer is the content of a [RecoverReply].
type recoverAnswer struct {
	view View
	last Op
}

func (rec *recoveryState) forget(r ReplicaID) { rec.replies[r] = nil }

func (c *Core) startRecovery() {
	c.recovery = recoveryState{nonce: c.cfg.Rand.Uint64() | 1, highest: c.promised}
	c.askRecovery()
}

func (c *Core) askRecovery() {
	c.recovery.repeatAt = c.now.Add(2 * c.cfg.Timing.Heartbeat)
	body := recoverBody.Append(nil, &Recover{c.recovery.nonce, c.vector})
	c.send(Everyone, frame(wire.KindRecover, c.recovery.highest, 0, 0, body))
}

func (c *Core) tickRecovering() {
	if !c.newDisk && c.now >= c.recovery.repeatAt && !c.installing() {
		c.askRecovery()
	}
	c.resendFetch()
}

// noticeViewRecovering records a view that others have promised. A log copied from an older view is
// useless, so the transfer ends.
func (c *Core) noticeViewRecovering(v View) {
	if v <= c.recovery.highest {
		return
	}
	c.recovery.highest = v
	c.xfer.abort()
}

// stepRecover answers a replica that has lost its state. Step has already recorded its new
// incarnation, which voids its earlier messages.
func (c *Core) stepRecover(m *Message) {
	var r Recover
	if recoverBody.Decode(m.Body, &r) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	if !c.learnVector(r.Vector) {
		return
	}
	c.absent[m.Sender] = true
	c.noticeView(m.View)
	if c.status != Normal || c.fencing {
		c.ignore(IgnoredWrongStatus)
		return
	}
	if m.Sender == c.members.leader(c.promised) {
		// The leader has lost its state, so this replica need not wait for it any longer.
		c.detector.heard = c.now - Time(c.detector.timeout) - 1
	}
	reply := RecoverReply{Nonce: r.Nonce, Vector: c.vector, Level: c.level.applied}
	c.send(m.Sender, frame(wire.KindRecoverReply, c.promised, c.log.last(), c.log.chosen, recoverReplyBody.Append(nil, &reply)))
}

func (c *Core) stepRecoverReply(m *Message) {
	var r RecoverReply
	if recoverReplyBody.Decode(m.Body, &r) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	if c.status != Recovering {
		c.ignore(IgnoredWrongStatus)
		return
	}
	if !c.learnVector(r.Vector) {
		return
	}
	if r.Nonce != c.recovery.nonce || r.Vector[c.cfg.Self] != c.incarnation {
		c.ignore(IgnoredStaleNonce)
		return
	}
	if !c.KnowsLevel(r.Level) {
		c.stayOut(r.Level)
		return
	}
	s := recoverAnswer{m.View, m.Op}
	if old := c.recovery.replies[m.Sender]; old != nil && *old == s {
		c.ignore(IgnoredDuplicate)
	}
	c.recovery.replies[m.Sender] = &s
	c.noticeView(m.View)
	c.tryRecover()
}

// tryRecover begins to copy the log once f+1 replicas in status Normal have answered, the leader of
// the highest known view among them. The copy must reach the leader's last op, not only its chosen
// op, because this replica may have acknowledged that op before it lost its state. A replica that
// has acknowledged nothing in this epoch needs only a leader.
func (c *Core) tryRecover() {
	enough := c.founder || c.members.majority(func(r ReplicaID) bool { return c.recovery.replies[r] != nil })
	from := c.members.leader(c.recovery.highest)
	best := c.recovery.replies[from]
	if !enough || best == nil || best.view != c.recovery.highest || c.xfer.active() || c.level.unknown != 0 {
		return
	}
	if best.view > c.promised {
		c.promised = best.view
		c.persist()
	}
	c.startTransfer(Install, from, best.view, best.last)
}
