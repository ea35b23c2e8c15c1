package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/mover"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/slots"
)

// moverInstant describes the leader to package mover.
func (l *Leader) moverInstant() mover.Instant {
	return mover.Instant{
		Now: l.now, Wall: l.wall(), Memory: l.memory.bytes, Node: l.memory.node, Idle: l.Load == Idle,
		DiskRoom: l.disk.Now / diskCopies, DiskNode: l.disk.Node,
		Proposed: l.unapplied.proposed(), Applied: l.unapplied.applied,
	}
}

// followMetadata does what is due about slots and removed shards. It runs before each [Ready].
func (l *Leader) followMetadata() {
	due, look := l.mover.Due(l.now)
	if !due {
		return
	}
	d := l.cfg.Metadata()
	l.carryOut(l.mover.EndHold(l.now))
	if look {
		l.carryOut(l.recovery.AnswerForRemoved(l.now, d.Slots.Removed))
	}
	l.carryOut(l.mover.Tick(l.moverInstant(), d))
}

// AboutSlots takes a request or an answer of another shard about slots. The caller has checked that
// it comes from that replica.
func (l *Leader) AboutSlots(now wire.Time, from wire.Addr, sender route.Target, kind wire.Kind, body []byte) {
	l.now = now
	duties, ok := l.mover.Receive(l.moverInstant(), from, sender, kind, body, &txn.Refusal{Reason: l.notLeading().Reason, View: l.view})
	if !ok {
		l.ignored++
	}
	l.carryOut(duties)
}

// Slots describes what the shard does about its slots.
func (l *Leader) Slots() slots.Progress { return l.mover.Progress(l.now) }

// resume lets the transactions go on that a move has held back.
func (l *Leader) resume() {
	requests := l.heldBack
	l.heldBack = nil
	for _, r := range requests {
		if bad := l.mover.CheckOwner(r.senders[0].isClient(), r.command); bad != nil {
			l.inFlight.remove(r)
			l.refuseAll(r, bad)
			continue
		}
		r.order.Until = 0
		l.proposeOrWait(r)
	}
}

// refuseMisdirected refuses a read that the shard cannot answer with its slots, and reports whether
// it did.
func (l *Leader) refuseMisdirected(r *read) bool {
	if r.Time != 0 {
		l.mover.Read(l.moverInstant(), r.Time)
	}
	if l.mover.Unmoved(r.Ownership) {
		return false
	}
	bad := r.query.checkSlots(l, r)
	if bad != nil {
		l.refuseRead(r, bad)
	}
	return bad != nil
}
