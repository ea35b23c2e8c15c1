package leader

import (
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// proposeOrWait proposes a command, or lets it wait for the locks of other transactions.
func (l *Leader) proposeOrWait(r *request, w *waiter) {
	if work := r.work(); work != nil {
		if l.yields(r, w) {
			return
		}
		if key, blocked := l.blocker(r.id(), work); blocked && !l.willBeDenied(r) && l.canSucceed(w, work) {
			l.waitForLock(r, w, key)
			return
		}
	}
	l.propose(r)
}

// blocker returns a key of the work that another transaction has locked or claimed.
func (l *Leader) blocker(id txn.ID, work *txn.Work) (key []byte, blocked bool) {
	if key, blocked = l.state.Blocker(id, work); blocked {
		return key, true
	}
	return l.claims.Blocker(id, work)
}

// canSucceed reports whether work can be valid when the locks are released. If its reads are stale,
// it need not wait. Ranges are validated only before the first wait, because that takes long and
// one lock can wake thousands of commands.
func (l *Leader) canSucceed(w *waiter, work *txn.Work) bool {
	return w.number > 0 && len(work.Ranges) > 0 || l.state.ReadsHold(work)
}

// lockTimeout returns how long a command may wait for a lock. A Prepare may hold locks at other
// shards, so that it waits briefly. A Submit holds none. It waits until transaction recovery has
// settled the other transaction, unless so much is in flight that other requests are refused. A
// merged one waits briefly, too, because most of its callers do not need the locked key.
func (l *Leader) lockTimeout(r *request) wire.Duration {
	if r.kind == wire.KindSubmit && l.inFlight.bytes <= maxInFlightBytes/2 && !r.merged() {
		return l.cfg.ReadTimeout
	}
	if r.rank() != 0 && l.turns.find(r.rank(), participant.CredentialOf(r.command)) != nil {
		return max(l.prepareWait(), l.silence()/2) // those locks are older than its turn
	}
	return l.prepareWait()
}

func (l *Leader) waitForLock(r *request, w *waiter, key []byte) {
	if l.tooManyWait(limitFor(r.command)) {
		l.inFlight.remove(r)
		l.refuseAll(r, &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "too many requests wait for other transactions"})
		return
	}
	l.countWait(key)
	l.reportAwaited(key)
	r.waiter, w.key = w, key
	l.waiting.add(w)
}

func (l *Leader) propose(r *request) {
	if l.mover.Holds(r.work()) {
		r.waiter, l.heldBack = nil, append(l.heldBack, r)
		return
	}
	r.waiter, r.proposed = nil, true
	if p, ok := r.command.(*participant.Prepare); ok && r.barredAt == nil && l.claims.Work(p.ID()) == nil && !l.willBeDenied(r) {
		r.claimed = true
		l.claims.Lock(p.ID(), p.Work())
	}
	l.ready.Propose = append(l.ready.Propose, r.bytes)
	l.unapplied.add(r)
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
	l.finish(r, false)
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
			l.unapplied.remove(b)
		}
		return nil
	}
	for _, b := range commands {
		r, c := l.unapplied.remove(b), participant.Command(nil)
		if r == nil || l.inFlight.byHash[r.hash] != r {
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
	if l.role == rollingBack && !l.state.RollbackDue() {
		l.setRole(leading, l.view)
		l.recovery.SuperviseAll(l.now)
		return
	}
	if l.role != leading {
		return
	}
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
	l.clockAdvanced()
	l.answerApplied()
	l.passTurns()
}

func (l *Leader) applied(r *request, result *participant.Result) {
	if result.Released != nil {
		l.released = append(l.released, result.Released)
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
	l.finish(r, result.Status == txn.StatusYes)
	l.countResult(r, result)
	l.users.auditResult(r, result)
	l.reservationsApplied(r, result)
	l.turnApplied(r, result)
	if work := r.work(); work != nil && len(work.Writes) == 0 { // a moment, at which somebody will read
		l.keepLast(0)
	}
	for _, to := range r.senders {
		l.answer(to, r, result)
	}
	if r.then != nil {
		l.carryOut(l.mover.Applied(l.moment(), r.then))
	}
	if result.Voted {
		l.reportIfAwaited(r)
	}
	if !r.claimed || result.Status == txn.StatusYes { // otherwise l.released refers to its work
		l.release(r)
	}
}

// finish ends the waiting and the claims of a request. If its claims have not become locks, others
// may take them.
func (l *Leader) finish(r *request, locked bool) {
	if r.kind == wire.KindSweep {
		l.expiry.sweeping = false
	}
	if r.waiter != nil {
		l.waiting.remove(r.waiter)
		r.waiter = nil
	}
	if r.claimed {
		if work := l.claims.Unlock(r.id()); !locked {
			l.released = append(l.released, work)
		}
	}
}
