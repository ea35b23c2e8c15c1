package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/route"
)

// commit handles the last yes-vote, or the news that the transaction is committed. The caller gets
// its answer before the participants learn the outcome: only this coordinator could withdraw.
func (c *Coordinator) commit(now wire.Time, t *transaction) {
	t.endVoting(c)
	t.enter(stageCommitting)
	c.seen = max(c.seen, t.time)
	if t.reported == 0 {
		c.paths.countTime(now, t)
	}
	if sums, ok := t.sums(); ok { // otherwise they come with the answers to the Commit
		c.setOutcome(t, Completion{Result: ResultCommitted, CommitResult: CommitResult{Time: t.time, Sums: sums}})
	}
	if c.mayDelay(t) {
		c.delayCommits(now, t)
		return
	}
	c.askAll(now, t, wire.KindCommit)
}

// abort handles a participant whose log contains a no, a refusal or an abort.
func (c *Coordinator) abort(now wire.Time, p *participant, r *txn.TxnReply) {
	t := p.transaction
	if r.Blocked && p.request != nil && p.request.Cause.Reason == txn.ReasonLocked {
		t.cause = p.request.Cause // it names the other shards of the holder
	}
	p.vote = voteAborted
	p.excuse()
	c.dropRequest(p)
	t.abortedBy = p.shard.id
	t.endVoting(c)
	t.enter(stageAborting)
	if t.reported == 0 {
		c.paths.countTime(now, t)
	}
	if c.refusedByLog(p, r) {
		t.rejected = wrongShard(p.shard.id)
		c.refusedVersion(now, p.shard.id, p.version)
	}
	done := conflict(p, r)
	t.explainWithdrawal(&done, r)
	if done.Cause != (Cause{}) {
		t.cause = done.Cause
	} else if t.rejected != (Cause{}) {
		done.Result, done.Shard = ResultRejected, t.rejected.Group
		t.cause = t.rejected
	}
	c.setOutcome(t, done)
	if t.needsNoRecords() {
		t.leaveShards()
		c.aside += c.launched.raiseMark(&c.pool)
	}
	c.askAll(now, t, wire.KindAbort)
}

// conflict returns what the caller learns from a participant that does not vote yes.
func conflict(p *participant, r *txn.TxnReply) Completion {
	done := Completion{Result: ResultConflict, Shard: p.shard.id, CommitResult: CommitResult{Key: r.Key, Failure: r.Failure, Blocked: r.Blocked}}
	if r.Failure == txn.FailureDenied {
		done.Result, done.Cause = ResultRejected, Cause{Group: p.shard.id, Reason: txn.ReasonDenied, Detail: string(r.Denial)}
	} else if r.Failure != 0 {
		done.Result = ResultFailed
	} else if r.Stranded {
		done.Cause = route.Stranded(p.shard.id, r.Awaits)
	}
	return done
}

// becomeUncertain handles a participant without a record of the transaction. The others are asked
// for the outcome, if there are any.
func (c *Coordinator) becomeUncertain(now wire.Time, p *participant, status txn.Status) {
	t := p.transaction
	p.vote = voteNoRecord
	c.dropRequest(p)
	t.abortedBy = p.shard.id
	t.cause = Cause{Group: p.shard.id, Status: status}
	t.endVoting(c)
	t.enter(stageUncertain)
	c.askAll(now, t, wire.KindResolve)
}

// askAll sends a request about the outcome to every participant that needs one.
func (c *Coordinator) askAll(now wire.Time, t *transaction, kind wire.Kind) {
	for i := range t.participants {
		if p := &t.participants[i]; !p.vote.final() {
			c.askOutcome(now, p, kind)
		}
	}
	c.finishIfDone(t)
}

// finishParticipant records the last answer of a participant.
func (c *Coordinator) finishParticipant(p *participant, last vote) {
	p.vote = last
	p.excuse()
	c.dropRequest(p)
	c.finishIfDone(p.transaction)
}

// finishIfDone retires a transaction if no participant needs another message.
func (c *Coordinator) finishIfDone(t *transaction) {
	for i := range t.participants {
		if !t.participants[i].vote.final() {
			return
		}
	}
	if t.outcome.Result == 0 { // no participant has a record, or the sums were not known
		done := Completion{Result: ResultUnknown, Shard: t.cause.Group}
		if sums, ok := t.sums(); ok && t.stage == stageCommitting {
			done = Completion{Result: ResultCommitted, CommitResult: CommitResult{Time: t.time, Sums: sums}}
		} else if t.neverVoted {
			done.Result = ResultConflict
		}
		c.setOutcome(t, done)
	}
	c.retire(t)
}

// retire finishes a transaction and raises the low-water mark.
func (c *Coordinator) retire(t *transaction) {
	t.endVoting(c)
	if !t.needsNoRecords() {
		t.leaveShards()
	}
	t.enter(stageFinished)
	delete(c.unfinished, t.seq)
	if t.passed {
		c.aside--
	}
	c.aside += c.launched.raiseMark(&c.pool)
}

// leaveShards records that no shard has to keep the transaction, or its session, any more.
func (t *transaction) leaveShards() {
	for i := range t.participants {
		p := &t.participants[i]
		p.shard.unfinished--
		if t.aside {
			p.shard.aside.remove(p)
		}
	}
	t.aside = false
}

// raiseMark lets the low-water mark pass the transactions that are finished, or that need no
// records any more. It returns how many of them are unfinished.
func (q *txnQueue) raiseMark(free *pool) (unfinished int) {
	for q.len() > 0 && (q.first().stage == stageFinished || q.first().needsNoRecords()) {
		below := q.pop()
		for i := range below.participants {
			below.participants[i].shard.records--
			if below.participants[i].request != nil && below.stage == stageFinished {
				panic("coordinator: a finished transaction has an unanswered request")
			}
		}
		if below.stage == stageFinished {
			free.putTransaction(below)
		} else {
			below.passed = true
			unfinished++
		}
	}
	return unfinished
}

// setOutcome records the outcome and completes the operations that wait for it. If the caller of
// Commit was told that the outcome is unknown, it is kept for a while in case somebody asks.
func (c *Coordinator) setOutcome(t *transaction, done Completion) {
	done.ID, done.Cause = c.id(t), t.cause
	if t.stamped {
		done.Watch = &Watched{Shards: t.generations()}
	}
	t.outcome = done
	for i := range t.participants {
		t.participants[i].shard.undecided--
	}
	missed := t.left // by a caller
	if t.reported != 0 {
		if done.Result != ResultUnknown && (t.reported == ResultCommitted) != (done.Result == ResultCommitted) {
			c.ignore(IgnoredContradiction)
		}
	} else if c.operations[t.token].transaction == t {
		done.Token = t.token
		c.completeOrSuspend(done, !t.merged)
	} else {
		missed = true
	}
	if missed && done.Result != ResultUnknown {
		c.outcomes.put(t.seq, done.Result)
	}
	if done.Result == ResultUnknown { // no participant has a record or ever will
		done.Result = ResultForgotten
	}
	for _, token := range t.askers {
		done.Token = token
		c.complete(done)
	}
	t.askers = nil
}

// rejectTransaction handles the final refusal of a Submit or Prepare. The refused copy had no
// effect, but another one may have. So the coordinator asks the participant to abort, and completes
// the operation when that is in the log.
func (c *Coordinator) rejectTransaction(now wire.Time, p *participant, cause Cause) {
	p.transaction.rejected = cause
	c.askOutcome(now, p, wire.KindResolve)
}

// cancelTransaction completes the operation at once. The coordinator goes on with what was sent.
func (c *Coordinator) cancelTransaction(now wire.Time, t *transaction, cause Cause) {
	if t.stage == stageNew {
		c.abandon(t, ResultCancelled, cause)
		return
	}
	c.complete(Completion{Token: t.token, ID: c.id(t), Result: ResultUnknown, Shard: cause.Group, Cause: cause})
	if t.stage != stageVoting {
		return // the participants are being asked already
	}
	if t.canWithdraw() {
		t.withdraw(now, c)
	} else {
		t.seekRefusal(now, c)
	}
}

// Outcome asks for the outcome of a transaction. The operation completes when the outcome is known.
// Its result is [ResultForgotten] if the transaction has ended and no shard knows how. A
// transaction of another client is aborted by the question if it is not prepared at all of its
// participants.
func (c *Coordinator) Outcome(now wire.Time, token uint64, id txn.ID) {
	defer c.check()
	if !c.admit(token, c.limitFor(false).callers) {
		return
	}
	t := c.unfinished[id.Seq]
	switch {
	case id.Client == 0:
		c.complete(Completion{Token: token, ID: id, Result: ResultUnknown, Cause: Cause{Detail: "no client has the ID 0"}})
	case id.Client != c.cfg.Client:
		c.startLookup(now, token, id)
	case t != nil && t.outcome.Result == 0:
		c.operations[token] = operation{outcomeOf: t}
		t.askers = append(t.askers, token)
	case t != nil:
		done := t.outcome
		done.Token = token
		c.complete(done)
	default:
		c.pastOutcome(token, id)
	}
}

// pastOutcome answers a question about a transaction of this client that has ended, if it ever
// began.
func (c *Coordinator) pastOutcome(token uint64, id txn.ID) {
	done := Completion{Token: token, ID: id, Result: ResultForgotten}
	if result, ok := c.outcomes.bySeq[id.Seq]; ok {
		done.Result = result
	} else if id.Seq < c.cfg.First || id.Seq >= c.nextSeq {
		done.Result, done.Cause = ResultUnknown, Cause{Detail: "this client has begun no such transaction"}
	}
	c.complete(done)
}

func (c *Coordinator) cancelOutcome(token uint64, t *transaction) {
	if i := slices.Index(t.askers, token); i >= 0 {
		t.askers = slices.Delete(t.askers, i, i+1)
	}
	cause := t.lastCause()
	c.complete(Completion{Token: token, ID: c.id(t), Result: ResultUnknown, Shard: cause.Group, Cause: cause})
}

// outcomes keeps the latest outcomes of transactions whose callers did not get them.
type outcomes struct {
	bySeq map[uint64]Result
	order []uint64
}

func (o *outcomes) put(seq uint64, result Result) {
	if len(o.order) == maxOutcomes {
		delete(o.bySeq, o.order[0])
		o.order = append(o.order[:0], o.order[1:]...)
	}
	o.bySeq[seq] = result
	o.order = append(o.order, seq)
}
