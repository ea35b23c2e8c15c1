package paxos

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// Recovery of a replica that has lost its state (VR Revisited, section 4.3, with the crash vectors
// of DISC 2017). It must not vote or acknowledge anything before it holds all entries that it, or
// its offload, may have acknowledged earlier. The present leader holds all of them.

// recoveryState is the state of a recovery.
type recoveryState struct {
	origin origin
	// salvaged: the log is what an incomplete journal had. damaged is that of the saved state.
	salvaged, damaged bool
	nonce             uint64
	repeatAt          Time
	// highest is the highest view that this replica has promised or heard of.
	highest View
	replies [wire.MaxReplicas]*recoverAnswer
}

// recoverAnswer is the content of a [RecoverReply].
type recoverAnswer struct {
	view View
	last Op
}

// newDisk reports whether the incarnation of this replica is still unknown, see replacedisk.go.
func (rec *recoveryState) newDisk() bool { return rec.origin == lostDisk }

// knowsIncarnation lets a new disk go on like one that has restarted.
func (rec *recoveryState) knowsIncarnation() {
	*rec = recoveryState{origin: lostState, salvaged: rec.salvaged, damaged: rec.damaged}
}

func (rec *recoveryState) salvage(s *SavedState) { rec.salvaged, rec.damaged = true, s.Damaged }

func (rec *recoveryState) hasLog() bool { return rec.salvaged }

func (rec *recoveryState) logDamaged() bool { return rec.damaged }

func (rec *recoveryState) start(nonce uint64, promised View) {
	rec.nonce, rec.highest = nonce, promised
}

func (rec *recoveryState) forget(r ReplicaID) { rec.replies[r] = nil }

// due reports whether the request must be sent again.
func (rec *recoveryState) due(now Time) bool { return !rec.newDisk() && now >= rec.repeatAt }

func (rec *recoveryState) request(vector []Incarnation, repeatAt Time) wire.Frame {
	rec.repeatAt = repeatAt
	return frame(wire.KindRecover, rec.highest, 0, 0, recoverBody.Append(nil, &Recover{rec.nonce, vector}))
}

func (rec *recoveryState) asked(nonce uint64) bool { return nonce == rec.nonce }

// record keeps an answer, and reports whether it is a duplicate.
func (rec *recoveryState) record(from ReplicaID, a recoverAnswer) bool {
	old := rec.replies[from]
	rec.replies[from] = &a
	return old != nil && *old == a
}

// noticeView records a view that others have promised, and reports whether it is the highest.
func (rec *recoveryState) noticeView(v View) bool {
	higher := v > rec.highest
	rec.highest = max(rec.highest, v)
	return higher
}

// source returns the replica whose log is to be copied, and its answer. The answer is nil until f+1
// replicas in status Normal have answered, the leader of the highest known view among them. A
// replica that has acknowledged nothing in this epoch needs only a leader.
func (rec *recoveryState) source(m *members) (ReplicaID, *recoverAnswer) {
	from := m.leader(rec.highest)
	enough := rec.origin == bootstrapped || m.majority(func(r ReplicaID) bool { return rec.replies[r] != nil })
	if a := rec.replies[from]; enough && a != nil && a.view == rec.highest {
		return from, a
	}
	return from, nil
}

func (c *Core) startRecovery() {
	c.recovery.start(c.cfg.Rand.Uint64()|1, c.promised)
	c.askRecovery()
}

func (c *Core) askRecovery() {
	c.send(Everyone, c.recovery.request(c.vector, c.now.Add(2*c.cfg.Timing.Heartbeat)))
}

func (c *Core) tickRecovering() {
	if c.recovery.due(c.now) && !c.installing() {
		c.askRecovery()
	}
	c.resendFetch()
}

// stepRecover answers a replica that has lost its state. Step has already recorded its new
// incarnation, which voids its earlier messages.
func (c *Core) stepRecover(m *Message, r *Recover) {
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
		c.detector.heard = c.now.Add(-2 * times.MaxElections * c.cfg.Timing.Election)
	}
	reply := RecoverReply{Nonce: r.Nonce, Vector: c.vector, Level: c.level.applied}
	c.tell(m.Sender, wire.KindRecoverReply, recoverReplyBody.Append(nil, &reply))
}

func (c *Core) stepRecoverReply(m *Message, r *RecoverReply) {
	if c.status != Recovering {
		c.ignore(IgnoredWrongStatus)
		return
	}
	if !c.learnVector(r.Vector) {
		return
	}
	if !c.recovery.asked(r.Nonce) || r.Vector[c.cfg.Self] != c.incarnation {
		c.ignore(IgnoredStaleNonce)
		return
	}
	if !c.KnowsLevel(r.Level) {
		c.level.unknown = r.Level // this replica stays out
		c.xfer.abort()
		c.ignore(IgnoredUnknownLevel)
		return
	}
	if c.recovery.record(m.Sender, recoverAnswer{m.View, m.Op}) {
		c.ignore(IgnoredDuplicate)
	}
	c.noticeView(m.View)
	c.tryRecover()
}

// tryRecover begins to copy the log. The copy must reach the leader's last op, not only its chosen
// op, because this replica may have acknowledged that op before it lost its state.
func (c *Core) tryRecover() {
	from, best := c.recovery.source(&c.members)
	if best == nil || c.xfer.active() || c.level.unknown != 0 {
		return
	}
	if best.view > c.promised {
		c.promised = best.view
		c.save()
	}
	c.startTransfer(Install, from, best.view, best.last)
}
