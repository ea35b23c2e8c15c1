package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/turn"
	"github.com/anodekv/anode/txn/twopc"
)

// The shard of a hot key gets its Prepare last, when all others have a yes on disk. Its vote is
// then the decision, so it commits at once and locks nothing. This is the last-agent optimization
// of two-phase commit. docs/design/hot-keys.md has the rules.

// LastShard returns the participant that would vote last on some work, and false if none would.
func (c *Coordinator) LastShard(work *txn.Work) (wire.ShardID, bool) {
	if c.hot.writtenBy(work) == 0 {
		return 0, false
	}
	parts := c.split(work)
	last := c.hot.onlyWriter(len(parts), func(i int) *txn.Work { return &parts[i].Work })
	if last < 0 || len(parts) == 1 || parts[last].Shard == nobody {
		return 0, false
	}
	return parts[last].Shard, true
}

// chooseLast decides whether a participant of a new transaction votes last. In a pipelined turn it
// is the shard of that turn, and learns the writes ahead.
func (t *transaction) chooseLast(c *Coordinator) {
	if len(t.participants) == 1 {
		c.turns.commitsInPipeline(t) // the Submit is its own announcement
		return
	}
	for i := range t.participants {
		p := &t.participants[i]
		p.hot = c.hot.writtenBy(&p.work)
	}
	if p := c.turns.commitsInPipeline(t); p != nil {
		t.last = p
		writes := slices.Clone(p.work.Writes)
		for i := range writes {
			writes[i].Old = nil
		}
		c.sender.TellLeader(p.shard.route, wire.KindRead, txn.AppendRead(nil, txn.Announcement{Rank: t.rank, Writes: writes}))
		return
	}
	last := c.hot.onlyWriter(len(t.participants), func(i int) *txn.Work { return &t.participants[i].work })
	if last >= 0 {
		t.last = &t.participants[last]
	}
}

// commitsInPipeline returns the participant at which a new transaction can announce its writes, or
// nil. From then on the leader bounds the time of its turn.
func (all *turns) commitsInPipeline(t *transaction) *participant {
	if t.rank == 0 {
		return nil
	}
	i, found := all.search(t.rank)
	if !found || !all.open[i].pipelined || len(all.open[i].shards) == 0 {
		return nil
	}
	own := all.open[i]
	p := t.participant(own.shards[0])
	if p == nil || len(p.work.Writes) == 0 || !turn.CanAnnounce(p.work.Writes) {
		return nil
	}
	own.until = own.until.Add(turn.MaxLength)
	return p
}

// lastIsNext reports whether the last Prepare is unsent, and all other votes are final.
func (t *transaction) lastIsNext() bool {
	return t.last != nil && t.last.deferred != nil && t.yes == len(t.participants)-1
}

// offerLast sends the last Prepare if it is next, and if its shard serves.
func (t *transaction) offerLast(now wire.Time, c *Coordinator) {
	if !t.lastIsNext() {
		return
	}
	t.probeLast(now, c, times.LateAfter+2*t.last.shard.unqueued.across.Time()) // the other votes took time
	if t.probe == nil {
		t.sendLast(now, c)
	}
}

func (t *transaction) sendLast(now wire.Time, c *Coordinator) {
	p := t.last
	var m twopc.Prepare
	if err := twopc.PrepareBody.DecodeShared(p.deferred.Body, &m); err != nil {
		panic("coordinator: cannot decode its own request: " + err.Error())
	}
	m.Last, m.Awaited = t.time, t.hurried
	req := c.pool.getRequest()
	req.Kind, req.Held, req.version = wire.KindPrepare, p.deferred.Held, p.version
	req.Body = twopc.PrepareBody.Append(req.Body, &m)
	c.pool.putRequest(p.deferred)
	c.stats.Last++
	t.withdrawal.lastSent = true // the shard may commit at once
	c.ask(now, p, req)
}

// probeLast asks the last participant whether it serves, unless it has just done so. Its Prepare
// cannot be withdrawn, so one that went to a dead shard would keep all other keys locked. So
// would one whose disks hang.
func (t *transaction) probeLast(now wire.Time, c *Coordinator, margin wire.Duration) {
	shard := t.last.shard
	if t.probe != nil || !t.withdrawal.offered || c.sender.JustServed(now, shard.route, margin) {
		return
	}
	c.nonce++
	req := c.pool.getRequest()
	req.Kind, req.Shard, req.nonce, req.prober, req.version = wire.KindRead, shard.route, c.nonce, t, t.last.version
	req.Body = txn.AppendRead(req.Body, txn.Probe{Nonce: req.nonce, Ownership: req.version})
	req.Held = true
	t.probe, c.requests[req.nonce] = req, req
	c.sender.Send(now, &req.Request)
}

// probed takes the end of a probe. A refusal by the leader counts as an answer, because the Prepare
// will get the same one.
func (t *transaction) probed(now wire.Time, c *Coordinator, cause Cause) {
	t.dropProbe(c)
	switch {
	case cause.Reason == txn.ReasonDataLoss:
		t.last.blame(cause)
		t.withdraw(now, c)
	case t.lastIsNext():
		t.sendLast(now, c)
	}
}

func (t *transaction) dropProbe(c *Coordinator) {
	if t.probe != nil {
		c.release(t.probe)
		t.probe = nil
	}
}

// isLate reports whether a transaction takes much longer than the distance of its shards explains.
func (t *transaction) isLate(now wire.Time) bool {
	var usual wire.Duration
	for i := range t.participants {
		usual = max(usual, t.participants[i].shard.unqueued.across.Time())
	}
	return now.Sub(t.begun) >= times.LateAfter+2*usual
}
