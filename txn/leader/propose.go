package leader

import (
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/turn"
)

// describe fills in what the concurrency manager knows about a new transaction.
//
// A Submit holds no locks, so it can wait for long, unless so much is in flight that other requests
// are refused. A merged one cannot, because most of its callers do not need the locked key.
func (r *request) describe(crowded bool) {
	c := &r.order
	if c.Work = r.work(); c.Work == nil {
		return
	}
	c.ID, c.User, c.Since, c.Request = r.id(), participant.CredentialOf(r.command), r.since, r
	c.Name = concurrency.Name{Kind: r.kind, From: r.senders[0].Caller, Nonce: c.ID.Seq}
	switch t := r.command.(type) {
	case *participant.Submit:
		c.Rank, c.Patient = t.Message.Turn, !crowded && !r.merged()
	case *participant.Prepare:
		c.Rank, c.Follows = t.Message.Turn, t.Message.Provisional
	}
	if c.Rank == turn.Urgent {
		c.Rank, c.Urgent = 0, true
	}
}

// proposeOrWait proposes a command, or lets it wait for other transactions.
func (l *Leader) proposeOrWait(r *request) {
	if r.order.Work == nil {
		if !l.deferred.add(r) {
			l.propose(r)
		}
		return
	}
	verdict, key := l.order.Sequence(l.now, &r.order)
	if verdict == concurrency.Wait {
		// It does not wait for an outage. After a no, the caller knows that nothing is applied.
		if _, stranded := l.recovery.Stranded(l.now, key); stranded {
			l.reportAwaited(key)
			r.order.Until, r.order.Follows = l.now, false
			verdict, key = l.order.Sequence(l.now, &r.order)
		}
	}
	switch {
	case verdict == concurrency.Go, l.willBeDenied(r):
		l.propose(r)
	case verdict == concurrency.GiveWay:
		r.order.BarredAt = key
		l.countConflict(key)
		l.logRefusal(r.command)
		l.propose(r)
	case l.tooManyWait(limitFor(r.command)):
		l.inFlight.remove(r)
		l.refuseAll(r, &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "too many requests wait for other transactions"})
	default:
		l.wait(&r.order.Waiter, concurrency.Event{Cause: concurrency.Key, Key: key})
	}
}

func (l *Leader) propose(r *request) {
	if l.mover.Holds(r.work()) {
		l.heldBack = append(l.heldBack, r)
		return
	}
	r.proposed = true
	l.ready.Propose = append(l.ready.Propose, r.bytes)
	l.unapplied.add(r)
	if r.order.Work != nil {
		l.order.Logged(l.now, &r.order, r.kind == wire.KindPrepare && !l.willBeDenied(r))
	} else if c, ok := r.command.(*participant.Commit); ok && l.order.Wanted(c.ID()) && l.state.Proven(c) {
		l.order.CommitLogged(c.ID())
	}
}

// proposeOwn proposes a command of this leader. It returns nil if the same one is in flight.
func (l *Leader) proposeOwn(kind wire.Kind, body []byte) *request {
	b := participant.Encode(kind, body)
	if l.inFlight.find(b) != nil {
		return nil
	}
	c, bad := l.decoder.Decode(b)
	if bad != nil {
		panic("leader: a command of this leader is invalid: " + bad.Detail)
	}
	r := &request{command: c, kind: kind, hash: participant.HashCommand(b), bytes: b}
	l.inFlight.add(r)
	l.propose(r)
	return r
}

// NotProposed returns a command from [Ready] that the log did not accept.
func (l *Leader) NotProposed(command []byte) {
	r := l.inFlight.find(command)
	if r == nil {
		return
	}
	l.inFlight.remove(r)
	l.unapplied.drop(r)
	r.leave(l.order)
	l.recovery.NotProposed(l.now, r.kind, r.id())
	l.refuseAll(r, &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "the log's queue is full"})
	l.wake()
}

// Decoded returns the commands of an entry that this leader has decoded, or nil for those that it
// has not. The result is nil if there are none. [Leader.Applied] must follow with the results of
// the entry.
func (l *Leader) Decoded(commands [][]byte) []participant.Command {
	e := &l.pool.entry
	e.reset()
	if l.inFlight.len() == 0 {
		for _, b := range commands {
			l.unapplied.remove(b).leave(l.order)
		}
		return nil
	}
	for _, b := range commands {
		r, c := l.unapplied.remove(b), participant.Command(nil)
		if r == nil || l.inFlight.byHash[r.hash] != r {
			r.leave(l.order)
			r = l.inFlight.find(b) // reads all bytes two more times
		}
		if r != nil {
			l.inFlight.remove(r) // an identical command in this entry gets the same result, and no answer
			c = r.command
		}
		e.requests, e.commands = append(e.requests, r), append(e.commands, c)
	}
	return e.commands
}

// Applied answers the requests whose commands were applied, and wakes those that waited for them.
func (l *Leader) Applied(results []participant.Result) {
	if l.role == rollingBack && !l.state.RollbackDue() || l.role == raising && l.state.Level() >= feature.Oldest {
		l.role = elected
		l.Lead(l.now, l.view)
		return
	}
	if l.role != leading {
		return
	}
	l.Cache.applied(results)
	l.shard.NoteCommits(results)
	l.mover.NoteWrites()
	requests := l.pool.entry.requests
	for i := range results {
		var r *request
		if len(requests) > 0 {
			r = requests[i]
		}
		l.applied(r, &results[i])
	}
	l.wake()
}

func (l *Leader) applied(r *request, result *participant.Result) {
	if result.Released != nil {
		l.order.Released(result.ID, result.Released)
	}
	if result.Voted && result.Status == txn.StatusYes && r != nil && len(r.senders) > 0 {
		l.recovery.Prepared(l.now, result.ID, r.senders[0].Caller, r.takesProvisional())
	}
	l.carryOut(l.recovery.Applied(l.now, result))
	if result.Kind == wire.KindCollect {
		l.garbage.collected()
	}
	if r == nil {
		return
	}
	l.finish(r, result)
	l.countResult(r, result)
	l.users.auditResult(r, result)
	if work := r.work(); work != nil && len(work.Writes) == 0 { // a timestamp, at which somebody will read
		l.keepLast(0)
	}
	for _, to := range r.senders {
		l.answer(to, r, result)
	}
	if r.then != nil {
		l.carryOut(l.mover.Applied(l.moverInstant(), r.then))
	}
	if result.Voted && result.Status != txn.StatusCommitted {
		l.reportIfAwaited(r)
	}
	l.release(r)
}

// finish tells the concurrency manager the result of a command. One that is denied must not affect
// the turns of other users.
func (l *Leader) finish(r *request, result *participant.Result) {
	valid := result.Status == txn.StatusCommitted || result.Status == txn.StatusYes || r.kind == wire.KindSweep
	// The log does not check the permissions of a transaction that its session does not admit.
	if r.order.Work == nil || result.Failure == txn.FailureDenied || !valid && l.willBeDenied(r) {
		r.leave(l.order)
		return
	}
	var lostAt []byte
	if result.Status == txn.StatusNo && result.Failure == 0 {
		lostAt = result.Key
	}
	if l.order.Applied(l.now, &r.order, valid, lostAt); r.order.Urgent {
		l.held.hurry(l.state.Applied())
	}
}

// leave takes a command out of the concurrency manager. r may be nil.
func (r *request) leave(m *concurrency.Manager) {
	switch {
	case r == nil:
	case r.kind == wire.KindCommit:
		m.CommitEnded(r.id())
	default:
		m.Drop(&r.order)
	}
}
