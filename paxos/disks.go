package paxos

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// The disk op is the highest op that f+1 disks hold in the leader's view. No power loss takes it: a
// cold start needs f+1 undamaged copies, and one of them is from those disks. The owner of a leader
// waits for the disk op before it promises something to another group.
//
// Journals write in their own time, so a leader that waits asks for a write. It repeats its last
// heartbeat to f followers, which repeat their echoes when the write is done. If that takes long,
// the next heartbeat asks all followers. A member without a journal, or with AwaitSync, counts what
// it has acknowledged.

// ownDisk is what this replica's disk holds, and what its leader has asked of it.
type ownDisk struct {
	// view and op are the arguments of the last call of OnDisk.
	view View
	op   Op
	// The leader of the view lastNormal has asked for a write up to asked, and nonce is that of its
	// last heartbeat. The journal was told to write up to begun.
	asked, begun Op
	nonce        uint64
}

// diskWait is what a leader waits for, in one view.
type diskWait struct {
	wanted, urgent Op // see AwaitDisks
	// asked is the end of the last write that the members were asked for, at the time askedAt.
	asked   Op
	askedAt Time
	// atOnce is the op of the last call of WriteLog.
	atOnce Op
}

// async reports whether this replica acknowledges entries before its disk has them.
func (c *Config) async() bool { return c.Journal && !c.AwaitSync }

// OnDisk reports that the disk has the log of a view up to an op. It is called only if
// [Config.Journal] is set and [Config.AwaitSync] is not.
func (c *Core) OnDisk(now Time, v View, op Op) {
	d := &c.disk
	if v == d.view && op == d.op {
		return
	}
	c.agenda.openLog()
	c.now = now
	before := c.heldOnDisk()
	d.view, d.op = v, op
	if !c.ended && c.follows() && before < d.asked && c.heldOnDisk() > before {
		c.echo(d.nonce)
	}
}

// heldOnDisk returns the last op of the present view that this replica counts towards the disk op.
func (c *Core) heldOnDisk() Op {
	switch {
	case !c.cfg.async():
		op, _ := c.durable()
		return op
	case c.disk.view != c.lastNormal:
		return 0
	}
	return min(c.disk.op, c.log.last())
}

// DiskOp returns the highest op that f+1 disks hold in this leader's view. It returns 0 if this
// replica does not lead.
func (c *Core) DiskOp() Op {
	if c.ended || !c.leads() {
		return 0
	}
	return c.members.quorumOp(c.heldOnDisk(), c.followers.onDisk)
}

// AwaitDisks sets the op that the owner of a leader wants the disk op to reach. Somebody waits for
// the ops up to urgent, so these are written without a pause. Zero means none. The next call of
// Ready asks for the write if it is due.
func (c *Core) AwaitDisks(wanted, urgent Op) {
	if w := &c.lead.disks; wanted != w.wanted || urgent != w.urgent {
		c.agenda.openLog()
		w.wanted, w.urgent = wanted, urgent
	}
}

// WriteLog lets a leader ask for a write of its whole log with the next Ready, even if the last
// write is not done. The request then travels together with the last entries.
func (c *Core) WriteLog() {
	c.agenda.openLog()
	if c.cfg.async() && c.serving() {
		c.lead.disks.atOnce = c.log.last()
	}
}

// writeDue returns when to ask for the next write, and false if there is no need. Writes follow
// each other, because a disk does one at a time. Like heartbeats, those of all leaders of a node
// fall on the same moments.
func (c *Core) writeDue() (Time, bool) {
	w := &c.lead.disks
	if w.wanted <= w.asked || !c.serving() {
		return 0, false
	}
	switch held := c.DiskOp(); {
	case held >= w.wanted || held < w.asked:
		return 0, false
	case w.urgent > held:
		return c.now, true
	case w.atOnce != 0 && w.atOnce == w.asked: // the next such write probably comes before
		return w.askedAt.Add(times.WriteEvery), true
	}
	return w.askedAt - w.askedAt%Time(times.WriteEvery) + Time(times.WriteEvery), true
}

// unwritten returns the end of the write that this leader has asked for, or 0 if it is done.
func (c *Core) unwritten() Op {
	if asked := c.lead.disks.asked; asked > 0 && asked > c.DiskOp() {
		return asked
	}
	return 0
}

// overdue returns the end of the write that all followers are to be asked for, or 0.
func (w *diskWait) overdue(now Time, unwritten Op) Op {
	if now.Sub(w.askedAt) < times.WriteOverdue {
		return 0
	}
	return unwritten
}

// askWriters asks the f followers for a write whose disks are furthest. It asks all if the own disk
// has not finished the last write, which ended at the op before.
func (c *Core) askWriters(before Op) {
	l := &c.lead
	hb := Heartbeat{Nonce: l.nonce, Start: c.start, Vector: c.vector, Write: l.disks.asked,
		Patience: c.presence.strain.patience.extra, Findings: c.fitness.Findings()}
	c.Disks().tellSpace(&hb)
	body := heartbeatBody.Append(nil, &hb)
	writers := c.members.bestFollowers(func(a, b ReplicaID) bool { return c.followers.onDisk(a) > c.followers.onDisk(b) })
	if c.heldOnDisk() < before {
		writers = c.members.others()
	}
	for _, r := range writers {
		c.send(r, frame(wire.KindHeartbeat, c.lastNormal, c.log.last(), c.log.chosen, body))
	}
}

// noteWrite takes a leader's request for a write. It reports whether the echo can wait until the
// write is done, because the heartbeat was answered before.
func (c *Core) noteWrite(hb *Heartbeat) bool {
	d := &c.disk
	repeated := hb.Nonce == d.nonce
	d.asked, d.nonce = max(d.asked, hb.Write), hb.Nonce
	return repeated && c.cfg.async() && hb.Write > c.heldOnDisk()
}

// requestWrite lets a leader ask for a write if one is due, and tells the journal to write what was
// asked for.
func (c *Core) requestWrite() {
	w := &c.lead.disks
	if at, ok := c.writeDue(); ok && at <= c.now || w.atOnce > w.asked && c.serving() {
		before := min(w.asked, c.DiskOp())
		if c.unwritten() == 0 { // otherwise the earlier write decides when all followers are asked
			w.askedAt = c.now
		}
		w.asked, c.disk.asked = c.log.last(), c.log.last()
		c.askWriters(before)
	}
	if d := &c.disk; d.asked > d.begun && c.log.last() > d.begun && c.cfg.async() {
		d.begun, c.out.Write = c.log.last(), true
	}
}
