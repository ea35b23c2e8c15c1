package coordinator

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// Step handles a message from a replica. It ignores messages that are invalid, late or duplicate,
// and counts them in [Stats].
func (c *Coordinator) Step(now wire.Time, from Target, kind wire.Kind, body []byte) {
	switch kind {
	case wire.KindReadReply:
		c.onValues(now, from, body)
	case wire.KindCachedReply:
		onCachedReply(now, c, from, body)
	case wire.KindScanReply:
		c.onPage(now, from, body)
	case wire.KindWatchReply:
		c.onChanges(now, from, body)
	case wire.KindUsersReply:
		c.onUsers(now, from, body)
	case wire.KindGateReply:
		onGate(now, c, from, body)
	case wire.KindValidateReply:
		c.onValidated(now, from, body)
	case wire.KindSessionReply:
		c.onSession(now, from, body)
	case wire.KindTxnReply:
		c.onTxnReply(now, from, body)
	case wire.KindEarly:
		c.onEarly(now, from, body)
	case wire.KindNoted:
		c.onNoted(now, from, body)
	case wire.KindConfirmed:
		c.onConfirmed(now, from, body)
	case wire.KindRefusal:
		c.onRefusal(now, from, body)
	case wire.KindChallenge: // see Proved
	default:
		c.ignore(IgnoredMalformed)
	}
	c.sendDue(now)
	c.check()
}

// onTxnReply handles what the log of a shard says about a transaction. It does not matter which
// request is answered.
func (c *Coordinator) onTxnReply(now wire.Time, from Target, body []byte) {
	r := c.pool.getTxnReply()
	if txn.TxnReplyBody.Decode(body, r) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	if r.ID.Client == 0 {
		c.onUsersSet(now, from, r)
		return
	}
	if r.ID.Client != c.cfg.Client {
		c.onOtherClient(now, from, r)
		return
	}
	shard := c.shards[from.Shard]
	if shard == nil {
		c.ignore(IgnoredStranger)
		return
	}
	if shard.ending != nil && r.ID.Seq == shard.first {
		shard.ending.Answered(now, from.Replica)
		c.release(shard.ending)
		shard.ending = nil
		return
	}
	if shard.opening != nil && r.ID.Seq == shard.first {
		shard.opening.Answered(now, from.Replica)
		c.sessionRefused(now, shard, r.Status)
		return
	}
	c.ticks.hear(shard, r.Applied) // so the client's own writes cost its reads no validation
	t := c.unfinished[r.ID.Seq]
	if t == nil {
		c.ignore(IgnoredLate)
		return
	}
	p := t.participant(from.Shard)
	if p == nil {
		c.ignore(IgnoredStranger)
		return
	}
	if p.request != nil && !r.Awaited { // a repeated vote answers no request
		p.request.Answered(now, from.Replica)
		p.noteAnswer()
	}
	shard.repliesEarly = r.Early
	c.paths.countVote(now, p, r.Status)
	if r.Saves > 0 {
		shard.earlySaves = r.Saves
	}
	if p.session == shard.session {
		// An answer after a long outage says nothing about the present. onMissing drops the session
		// if it has expired.
		shard.usedAt = max(shard.usedAt, t.begun)
	}
	if t.rank != 0 && c.operations[t.token].transaction == t && (r.Status == txn.StatusYes || r.Status == txn.StatusCommitted) {
		c.turns.used(t.rank, shard.id)
	}
	c.hot.learn(p, r)
	if r.Awaited {
		c.onAwaited(now, p)
	}
	if r.Provisional {
		c.onProvisional(now, p, r)
		return
	}
	p.noteFinal()
	c.onStatus(now, p, r)
}

// onStatus handles the status of a transaction at one participant.
func (c *Coordinator) onStatus(now wire.Time, p *participant, r *txn.TxnReply) {
	if p.vote.final() {
		c.onRepeated(p, r.Status)
		return
	}
	switch r.Status {
	case txn.StatusYes:
		c.onYes(now, p, r)
	case txn.StatusNo, txn.StatusRefused, txn.StatusAborted:
		c.onAborted(now, p, r)
	case txn.StatusCommitted:
		c.onCommitted(now, p, r)
	case txn.StatusNone, txn.StatusExpired:
		c.onMissing(now, p, r.Status)
	case txn.StatusLost:
		c.onLostState(now, p)
	case txn.StatusMismatch:
		c.onMismatch(p)
	case txn.StatusFull:
		if p.request != nil {
			p.request.Cause = Cause{Group: p.shard.id, Status: r.Status}
			c.sender.BackOff(now, &p.request.Request)
		}
	default:
		c.ignore(IgnoredMalformed)
	}
}

// onRepeated handles an answer from a participant that has given its last one.
func (c *Coordinator) onRepeated(p *participant, status txn.Status) {
	aborted := status == txn.StatusNo || status == txn.StatusRefused || status == txn.StatusAborted
	if p.vote == voteCommitted && aborted || p.vote == voteAborted && status == txn.StatusCommitted {
		c.ignore(IgnoredContradiction)
		return
	}
	c.ignore(IgnoredDuplicate)
}

func (c *Coordinator) onYes(now wire.Time, p *participant, r *txn.TxnReply) {
	t := p.transaction
	switch {
	case len(t.participants) == 1:
		c.ignore(IgnoredMalformed) // a single shard decides, it does not vote
	case t.stage == stageVoting && p.vote == voteNone:
		p.vote, p.sums = voteYes, r.Sums
		t.yes++
		t.time = max(t.time, r.Time)
		c.dropRequest(p)
		if t.yes == len(t.participants) {
			c.commit(now, t)
		} else if t.cancelled {
			t.resolveNext(now, c)
		} else {
			c.decideOnFastPath(now, t)
			t.abortIfOverloaded(now, c)
			c.sendDeferred(now, t)
			t.offerLast(now, c)
		}
	case t.stage == stageWithdrawing:
		// The vote is an old one, or it is binding. Then transaction recovery settles it.
		c.sender.Postpone(now, &p.request.Request, times.RecoveryPause)
	case t.stage == stageUncertain && t.lostState:
		// Nobody knows the vote of the participant that lost its state. The others settle the
		// transaction by transaction recovery.
		p.request.Cause = Cause{Group: p.shard.id, Status: r.Status, Detail: "a participant has lost its data; the others are about to settle the transaction"}
		c.sender.Postpone(now, &p.request.Request, times.RecoveryPause)
	case t.stage == stageUncertain && p.request.Kind == wire.KindResolve:
		// It is prepared here and never will be where there is no record, so it must abort. This
		// vote may be an old copy. Only the answer to the Abort tells the outcome.
		c.askOutcome(now, p, wire.KindAbort)
	default:
		c.ignore(IgnoredDuplicate)
	}
}

// onAborted handles a no, a refusal or an abort. All of them are in the participant's log, and
// final.
func (c *Coordinator) onAborted(now wire.Time, p *participant, r *txn.TxnReply) {
	switch t := p.transaction; t.stage {
	case stageVoting, stageWithdrawing:
		c.abort(now, p, r)
	case stageUncertain:
		if r.Status == txn.StatusRefused && p.request.Kind == wire.KindAbort {
			// The Abort itself may have logged this refusal, after the record was forgotten. So it
			// does not prove that the transaction was aborted.
			c.finishParticipant(p, voteNoRecord)
			return
		}
		c.abort(now, p, r)
	case stageAborting:
		c.finishParticipant(p, voteAborted)
	default:
		c.ignore(IgnoredContradiction)
	}
}

func (c *Coordinator) onCommitted(now wire.Time, p *participant, r *txn.TxnReply) {
	switch t := p.transaction; t.stage {
	case stageVoting, stageUncertain, stageWithdrawing:
		// It is the only participant, or transaction recovery has committed the transaction.
		t.time, p.sums = r.Time, r.Sums
		p.vote = voteCommitted
		p.excuse()
		c.dropRequest(p)
		c.commit(now, t)
	case stageCommitting:
		p.sums = r.Sums
		c.finishParticipant(p, voteCommitted)
	default:
		c.ignore(IgnoredContradiction)
	}
}

// onMissing handles a participant that has no record of the transaction and never will, because the
// session that the request names has expired. It has never prepared the transaction, or has applied
// the outcome and forgotten it.
func (c *Coordinator) onMissing(now wire.Time, p *participant, status txn.Status) {
	t := p.transaction
	if status == txn.StatusExpired && p.shard.session == p.session {
		p.shard.session = 0 // the next transaction opens a new one
	}
	switch t.stage {
	case stageVoting:
		if p.vote == voteYes {
			c.ignore(IgnoredDuplicate)
			return
		}
		if status == txn.StatusExpired && c.resubmit(now, p) {
			return
		}
		t.neverVoted = status == txn.StatusExpired && len(t.participants) > 1 && c.cfg.hadNoEffect(now, p.request)
		c.becomeUncertain(now, p, status)
	case stageCommitting:
		c.finishParticipant(p, voteCommitted) // it voted yes, and forgets a commit only after applying it
	default:
		c.finishParticipant(p, voteNoRecord)
	}
}

// onLostState handles a participant that has lost its state. Its vote is unknown, and the
// transaction may be committed elsewhere. The other participants are asked until they have settled
// it.
func (c *Coordinator) onLostState(now wire.Time, p *participant) {
	t := p.transaction
	if p.shard.session == p.session {
		p.shard.session = 0 // the next transaction opens a new one
	}
	switch {
	case t.stage == stageVoting && p.vote == voteYes:
		c.ignore(IgnoredDuplicate) // it answers a copy of the Prepare for which it has voted
	case t.stage == stageVoting:
		t.lostState = true
		c.becomeUncertain(now, p, txn.StatusLost)
	default:
		c.finishParticipant(p, voteNoRecord)
	}
}

// onMismatch handles a transaction whose ID was used before with other content: two clients have
// the same ID. No outcome can be determined. Transaction recovery settles the transaction.
func (c *Coordinator) onMismatch(p *participant) {
	t := p.transaction
	if t.stage != stageVoting {
		c.ignore(IgnoredContradiction)
		return
	}
	t.cause = Cause{Group: p.shard.id, Status: txn.StatusMismatch, Detail: "another client has the same ID"}
	c.setOutcome(t, Completion{Result: ResultMismatch, Shard: p.shard.id})
	for i := range t.participants {
		c.dropRequest(&t.participants[i])
	}
	c.retire(t)
}
