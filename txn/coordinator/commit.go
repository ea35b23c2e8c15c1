package coordinator

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/twopc"
)

// Commit is the commit of a transaction. The transaction fills it, and the layers below pass it on
// unchanged.
type Commit struct {
	// Work has no ranges. Scanned has the ranges that the transaction has read, by shard.
	Work    txn.Work
	Scanned []Part
	// Turn is the rank of the turn in which the transaction runs, or 0.
	Turn uint64
	// Stamped asks for the stamp of the commit. The transaction then does not take the fast path,
	// because only the logs know its time. That time is later than every one that this client has
	// seen, or the transaction is rejected with [txn.ReasonClock].
	Stamped bool
	// Counter is a contended key to which the work adds, or "". Package batch lets such commits
	// wait for one turn together.
	Counter string
	// Interim is set if the work has only reads, and its transaction goes on afterwards.
	Interim *Interim
}

// MayMerge reports whether nothing but its work can keep the commit from being merged with others.
func (m *Commit) MayMerge() bool {
	return len(m.Scanned) == 0 && m.Turn == 0 && !m.Stamped && m.Interim == nil
}

// Commit commits a transaction. Its keys and values must not change until it is complete. If it has
// no writes, Commit must be called after all of its reads were answered.
func (c *Coordinator) Commit(now wire.Time, token uint64, m Commit) {
	defer c.check()
	parts := c.splitScanned(&m.Work, m.Scanned)
	deletesOnly := len(parts) == 1 && twopc.DeletesOnly(&parts[0].Work)
	if !c.admit(token, c.limitFor(deletesOnly).callers) || c.suspendFor(now, token, parts) {
		return
	}
	if !slices.ContainsFunc(parts, func(p Part) bool { return p.Work.NeedsLog() }) {
		c.validate(now, token, parts, m.Interim)
		return
	}
	c.begin(now, token, parts, deletesOnly, m.Stamped, m.Turn)
}

// Timestamp is a request for a time at which several shards can be read together.
type Timestamp struct {
	// Shards are in ascending order.
	Shards []wire.ShardID
	// Locks, in place of Shards, has ranges that are locked until the timestamp is taken.
	Locks []Part
	// Turn is the rank of the turn that keeps writers away from those ranges, or 0.
	Turn uint64
}

// Timestamp commits a transaction without writes. Every transaction that was acknowledged before is
// visible at the time of that commit, because a shard gives later votes a later time. This does not
// depend on the clock of the client or on correct clocks of the shards.
func (c *Coordinator) Timestamp(now wire.Time, token uint64, t Timestamp) {
	defer c.check()
	if !c.admit(token, c.limitFor(true).callers) {
		return
	}
	parts := slices.Grow(t.Locks, len(t.Shards))
	for _, id := range t.Shards {
		parts = append(parts, Part{Shard: id})
	}
	usesReserve := len(t.Locks) == 0 // like a delete, it works at a shard that is full
	if slices.ContainsFunc(t.Shards, c.removed) {
		c.complete(Completion{Token: token, Result: ResultMoved})
	} else if !c.suspendFor(now, token, parts) {
		c.begin(now, token, parts, usesReserve, true, t.Turn)
	}
}

// begin starts a transaction that was admitted.
func (c *Coordinator) begin(now wire.Time, token uint64, parts []Part, deletesOnly, stamped bool, rank uint64) {
	if t := c.newOperation(now, token, parts, deletesOnly); t != nil {
		t.stamped, t.rank = stamped, rank
		c.proceed(now, t)
	}
}

// newOperation returns the transaction of a token. If too many are unfinished, it completes the
// operation and returns nil.
func (c *Coordinator) newOperation(now wire.Time, token uint64, parts []Part, deletesOnly bool) *transaction {
	t := c.pool.getTransaction(token, len(parts))
	t.deletesOnly = deletesOnly
	for i := range parts {
		t.participants[i] = participant{transaction: t, shard: c.shard(parts[i].Shard), work: parts[i].Work, version: c.layout.Version(parts[i].Shard)}
	}
	full := func() bool { return len(c.unfinished)+c.awaitingSession >= c.limitFor(deletesOnly).open }
	if full() {
		c.setAside(now, times.StuckAfter, t.needs)
		if full() {
			c.complete(Completion{Token: token, Result: ResultOverloaded, Cause: c.Obstacle()})
			return nil
		}
	}
	c.operations[token] = operation{transaction: t}
	return t
}

// Obstacle returns why transactions have no room: what delays the oldest unfinished one, for which
// all others wait.
func (c *Coordinator) Obstacle() Cause {
	if c.launched.len() > 0 {
		if cause := c.launched.first().lastCause(); cause != (Cause{}) {
			return cause
		}
	}
	return Cause{Detail: "too many unfinished transactions in this client"}
}

// proceed sends a transaction if there is a session at each participant. Otherwise it opens the
// missing ones, and is called again when one is open.
func (c *Coordinator) proceed(now wire.Time, t *transaction) {
	if t.waitingFor != nil {
		t.waitingFor = nil
		c.awaitingSession--
	}
	for i := range t.participants {
		shard := t.participants[i].shard
		if shard.route.Lost() {
			c.abandon(t, ResultRejected, Cause{Group: shard.id, Reason: txn.ReasonDataLoss})
			return
		}
		if shard.ready(now, c.cfg.SessionIdle, t.deletesOnly) {
			continue
		}
		if shard.session != 0 && shard.deletesOnly && shard.unfinished > 0 {
			// Another session would end this one, which has unfinished transactions.
			c.abandon(t, ResultOverloaded, noPlace(shard, txn.StatusFull))
			return
		}
		c.openSession(now, shard, t.deletesOnly)
		if t.waitingFor == nil {
			t.waitingFor = shard
			c.awaitingSession++
			shard.waiting = append(shard.waiting, t)
		}
	}
	if t.waitingFor == nil {
		c.launch(now, t)
	}
}

// launch gives a transaction its sequence number and sends it.
func (c *Coordinator) launch(now wire.Time, t *transaction) {
	if cause, blocked := t.blockedBy(); blocked {
		c.abandon(t, ResultOverloaded, cause)
		c.ready.Done[len(c.ready.Done)-1].Outage = true
		return
	}
	if t.tooFarAhead(c) {
		c.setAside(now, times.StuckAfter, t.needs)
		if t.tooFarAhead(c) {
			c.abandon(t, ResultOverloaded, c.Obstacle())
			return
		}
	}
	t.seq = c.nextSeq
	c.nextSeq++
	if slices.ContainsFunc(t.participants, func(p participant) bool { return len(p.work.Reads)+len(p.work.Ranges) > 0 }) {
		c.paths.writers++
	}
	t.chooseLast(c)
	early := t.last == nil && c.wantsFastPath(t)
	requests := c.encode(t, early)
	for i, req := range requests {
		if len(req.Body) > c.cfg.MaxBody {
			t.seq = 0 // it was not sent, and its number is not used again
			c.abandon(t, ResultRejected, c.tooLarge(t.participants[i].shard.id, len(req.Body)))
			return
		}
		if req.large() { // it must go first
			t.last = nil
		}
	}
	t.enter(stageVoting)
	t.begun = now
	if len(t.participants) > 1 && c.remindAt == 0 {
		c.remindAt = now.Add(times.SignOfLife + c.Congestion())
	}
	if early {
		c.stats.Proposed++
	}
	c.unfinished[t.seq] = t
	c.launched.push(t)
	small := deferredBelow(requests)
	for i := range t.participants {
		p := &t.participants[i]
		p.shard.unfinished++
		p.shard.undecided++
		p.shard.records++
		c.sendDelayed(now, p.shard)
		switch {
		case early:
			c.propose(now, p, requests[i])
		case p == t.last, len(requests[i].Body) < small && !requests[i].large():
			p.deferred = requests[i]
		default:
			c.ask(now, p, requests[i])
		}
	}
	if t.last != nil {
		t.probeLast(now, c, 0)
	}
}

// tooFarAhead reports whether too many transactions are above the low-water mark, of this client or
// at one of the participants.
func (t *transaction) tooFarAhead(c *Coordinator) bool {
	limit := c.limitFor(t.deletesOnly)
	return c.nextSeq-c.lowWaterMark() >= uint64(limit.span) ||
		slices.ContainsFunc(t.participants, func(p participant) bool { return p.shard.records >= limit.records })
}

func (c *Coordinator) tooLarge(shard wire.ShardID, size int) Cause {
	return Cause{Group: shard, Reason: txn.ReasonTooLarge, Detail: fmt.Sprintf("a request of %d bytes, limit %d", size, c.cfg.MaxBody)}
}

// encode returns the requests for the participants: a Submit for one, a Prepare for each of
// several. The list is valid until the next call.
func (c *Coordinator) encode(t *transaction, early bool) []*request {
	requests := c.pool.getRequests(len(t.participants))
	for i, req := range requests {
		p := &t.participants[i]
		req.makeRoom(&p.work)
		req.version, p.scansFromStart = p.version, slices.ContainsFunc(p.work.Ranges, func(r txn.Range) bool { return len(r.Start) == 0 })
	}
	// A commit that only takes a timestamp is right at any time, so no clock may make a leader
	// refuse it.
	stamped := t.stamped && slices.ContainsFunc(t.participants, func(p participant) bool { return len(p.work.Writes) > 0 })
	mark := t.seq
	if c.launched.len() > 0 {
		mark = c.lowWaterMark()
	}
	if len(t.participants) == 1 {
		p, req := &t.participants[0], requests[0]
		p.session, p.additions = p.shard.session, p.work.Additions()
		p.omitReadKeys()
		c.pool.submit = txn.Submit{ID: c.id(t), Session: p.session, LowWater: mark, Work: p.work, Parts: p.parts, Ownership: p.version, Turn: t.rank}
		c.pool.submit.After, c.pool.submit.Stamped = c.seen, stamped && !p.work.Empty()
		c.pool.submit.FullQuorum, c.pool.submit.Credential = early, c.cfg.Credential
		c.pool.submit.Unfinished = p.shard.aside.last()
		req.Kind, req.Body = wire.KindSubmit, txn.SubmitBody.Append(req.Body, &c.pool.submit)
		p.work, c.pool.submit = txn.Work{}, txn.Submit{}
		return requests
	}
	members := make([]twopc.Member, len(t.participants))
	for i := range t.participants {
		p := &t.participants[i]
		p.session, p.written = p.shard.session, filterOfWrites(p.work.Writes)
		members[i] = twopc.Member{Shard: p.shard.id, Generation: p.shard.generation, Session: p.session}
	}
	t.secrets = newSecrets(c.secrets)
	hashes, provisional, rank := t.secrets.hashes(), c.takesProvisional(), t.expectWaiters()
	withdrawal := t.offerWithdrawal()
	for i := range t.participants {
		p, req := &t.participants[i], requests[i]
		p.additions = p.work.Additions()
		p.omitReadKeys()
		body := twopc.Prepare{ID: c.id(t), LowWater: mark, Members: members, Work: p.work, Secrets: hashes, Parts: p.parts, Turn: rank}
		body.After, body.Stamped = c.seen, stamped && !p.work.Empty()
		body.Credential, body.Ownership = c.cfg.Credential, p.version
		body.Unfinished, body.Withdrawal = p.shard.aside.last(), withdrawal
		body.Provisional, req.Held = provisional, !provisional
		req.Kind, req.Body = wire.KindPrepare, twopc.PrepareBody.Append(req.Body, &body)
		p.work = txn.Work{}
	}
	return requests
}

// resubmit retries a transaction, with a new ID, whose only participant has answered that the
// session does not exist. This happens after an accepted loss, for instance. It does so once, and
// only if the first attempt certainly had no effect. Otherwise it returns false.
func (c *Coordinator) resubmit(now wire.Time, p *participant) bool {
	t := p.transaction
	if len(t.participants) > 1 || p.tally != nil || t.resubmitted || t.cancelled || c.operations[t.token].transaction != t || !c.cfg.hadNoEffect(now, p.request) {
		return false
	}
	if t.merged { // a caller may have left with this ID, so the owner decides what is sent again
		c.dropRequest(p)
		c.setOutcome(t, Completion{Result: ResultConflict, Shard: p.shard.id})
		c.retire(t)
		return true
	}
	var s txn.Submit
	if err := txn.SubmitBody.Decode(p.request.Body, &s); err != nil {
		panic("coordinator: cannot decode its own request: " + err.Error())
	}
	next := newTransaction(t.token, 1)
	next.deletesOnly, next.resubmitted = t.deletesOnly, true
	next.stamped, next.rank = t.stamped, t.rank
	next.participants[0] = participant{transaction: next, shard: p.shard, work: s.Work, version: p.version}
	c.dropRequest(p)
	p.shard.undecided--
	c.retire(t)
	c.operations[next.token] = operation{transaction: next}
	c.proceed(now, next)
	return true
}

// hadNoEffect reports whether a Submit or Prepare that met an expired session was certainly not
// applied before the session expired. That is so if all copies but the answered one were refused.
// The network may have duplicated a copy that was both refused and applied. But then the session
// would still exist: it lasts longer after its last use than a client uses it.
func (cfg *Config) hadNoEffect(now wire.Time, req *request) bool {
	if req == nil || req.Kind != wire.KindSubmit && req.Kind != wire.KindPrepare {
		return false
	}
	return req.Outstanding() <= 1 && now.Sub(req.Begun()) < cfg.SessionIdle
}

// abandon completes a transaction that was not sent.
func (c *Coordinator) abandon(t *transaction, result Result, cause Cause) {
	if t.waitingFor != nil {
		waiting := t.waitingFor.waiting
		if i := slices.Index(waiting, t); i >= 0 {
			t.waitingFor.waiting = slices.Delete(waiting, i, i+1)
		}
		t.waitingFor = nil
		c.awaitingSession--
	}
	t.enter(stageFinished)
	c.complete(Completion{Token: t.token, Result: result, Shard: cause.Group, Cause: cause})
}
