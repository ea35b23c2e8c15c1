package coordinator

import (
	"cmp"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
)

// If a participant does not vote, the coordinator withdraws the transaction, so that the other
// participants release their locks. Package twopc has the rules that make this safe. The times in
// this file only decide how long keys stay locked, and how often a healthy commit is given up.

const (
	// calmFactor is how much more time a participant gets while nobody waits for the locks.
	calmFactor = 4
	// aliveFactor is the same while its leader answers other requests, waits for disks or is
	// overloaded. With the withdrawal, the keys are free within half a second.
	aliveFactor = 3
	// maxStrikes bounds how often the time for a shard doubles.
	maxStrikes = 3
)

// withdrawal is the state of one transaction's withdrawal.
type withdrawal struct {
	// offered means that the Prepares allow it, and lastSent that a last Prepare rules it out.
	offered, lastSent bool
	begun             bool
	// stranded means that a participant is late, and that it is too late to withdraw.
	stranded bool
	// cause names the participant that was late. It is zero if the caller has left before.
	cause Cause
}

// lateness is what withdrawals have shown about one shard.
type lateness struct {
	// unanswered counts the late participants. Their requests find out when the shard is back.
	unanswered int
	cause      Cause
	// strikes counts the outages since the last vote that came in time. Each doubles the patience,
	// so that the retries at a slow shard commit in the end.
	strikes int
}

func (l *lateness) patience() wire.Duration { return times.LateAfter << l.strikes }

// offerWithdrawal returns [twopc.Prepare.Withdrawal] for a new transaction.
func (t *transaction) offerWithdrawal() twopc.SecretHash {
	t.withdrawal.offered = true
	return t.secrets.withdraw.Hash()
}

// canWithdraw reports whether nobody can have concluded a commit from the votes yet.
func (t *transaction) canWithdraw() bool {
	return t.withdrawal.offered && !t.withdrawal.lastSent && t.stage == stageVoting && t.reported != ResultCommitted
}

// withdraw asks all participants to give their votes back. One without a vote logs a refusal.
func (t *transaction) withdraw(now wire.Time, c *Coordinator) {
	c.stats.Withdrawn++
	t.endVoting(c)
	t.enter(stageWithdrawing)
	t.withdrawal.begun = true
	c.EndTurn(t.rank) // with the values that it has announced
	c.askAll(now, t, wire.KindResolve)
}

// withdrawIfLate withdraws a transaction that waits for votes, if a participant has missed its
// time. Otherwise it returns when one will have missed it, or 0 if none is about to.
func (t *transaction) withdrawIfLate(now wire.Time, c *Coordinator) (next wire.Time) {
	if !t.withdrawal.offered || t.withdrawal.stranded {
		return 0
	}
	for i := range t.participants {
		p := &t.participants[i]
		switch at, req := p.lateAt(now, c); {
		case req == nil:
		case at > now:
			next = min(cmp.Or(next, at), at)
		case t.canWithdraw():
			p.blame(req.Cause)
		default:
			t.strand(c)
			return 0
		}
	}
	if t.withdrawal.cause == (Cause{}) {
		return next
	}
	t.withdraw(now, c)
	return 0
}

// strand leaves a transaction to transaction recovery. Its participants then find out which shard
// is down, and name it to the calls that meet the locks.
func (t *transaction) strand(c *Coordinator) {
	t.withdrawal.stranded = true
	for i := range t.participants {
		if p := &t.participants[i]; p.vote == voteYes || p.provisional {
			c.sender.TellLeader(p.shard.route, wire.KindResolve, c.appendResolve(nil, p))
		}
	}
}

// lateAt returns when a participant is late, and the request that it has not answered. The request
// is nil if the participant is not about to be late.
func (p *participant) lateAt(now wire.Time, c *Coordinator) (wire.Time, *request) {
	t, req, l := p.transaction, p.request, &p.shard.lateness
	if p == t.last && req == nil {
		req = t.probe
	}
	if req == nil {
		return 0, nil
	}
	usual, stalls := c.sender.Stalls(&req.Request)
	awaitsDisks := p.provisional || req.Cause.Reason == txn.ReasonWaited
	refuses := req.Cause.Reason == txn.ReasonOverloaded
	unheardAt, unheard := c.sender.Unheard(&req.Request)
	switch {
	case stalls && l.unanswered > 0: // another transaction has waited long enough
		return now, req
	case stalls && t.hurried:
		return usual.Add(l.patience()), req
	case stalls:
		return usual.Add(calmFactor * l.patience()), req
	case !t.hurried || !t.canWithdraw() || !awaitsDisks && !refuses && !unheard:
		return 0, nil
	case l.unanswered > 0:
		return now, req
	case awaitsDisks || refuses: // the disks may hang, and then the log fills
		return req.Begun().Add(aliveFactor*l.patience() + c.Congestion()), req
	}
	return unheardAt.Add(aliveFactor * l.patience()), req
}

// blame records that a participant is the cause of a withdrawal. Its shard counts as down until it
// has answered.
func (p *participant) blame(cause Cause) {
	if cause == (Cause{}) || cause.Group != p.shard.id {
		cause = Cause{Group: p.shard.id, Silent: true}
	}
	l := &p.shard.lateness
	if l.unanswered == 0 {
		l.strikes = min(l.strikes+1, maxStrikes)
	}
	l.unanswered++
	l.cause, p.transaction.withdrawal.cause, p.late = cause, cause, true
}

// excuse records an answer of a participant, or that none is needed any more.
func (p *participant) excuse() {
	if p.late {
		p.late = false
		p.shard.lateness.unanswered--
	}
}

// noteAnswer takes an answer of a participant, before its request is dropped.
func (p *participant) noteAnswer() {
	p.excuse()
	if req := p.request; req != nil && req.Kind == wire.KindPrepare && req.Cause == (Cause{}) {
		p.shard.lateness.strikes = 0
	}
}

// explainWithdrawal completes the result of a transaction that is aborted. A no of a participant
// explains itself.
func (t *transaction) explainWithdrawal(done *Completion, r *txn.TxnReply) {
	if cause := t.withdrawal.cause; cause != (Cause{}) && r.Status != txn.StatusNo && done.Result == ResultConflict {
		*done = Completion{Result: ResultConflict, Shard: cause.Group, Outage: true}
		t.cause = cause
	}
}

// needsNoRecords reports whether the low-water mark may pass an unfinished transaction, because it
// is withdrawn. A shard that has forgotten it answers "none", which aborts it, too.
func (t *transaction) needsNoRecords() bool { return t.withdrawal.begun && t.stage == stageAborting }

// Down returns the cause of the first shard that does not serve this client's commits, and false if
// all do. For [ClassRead] their reads count, too. The owner should hold back what would lock keys
// elsewhere meanwhile. Unanswered requests find out when the shard is back.
func (c *Coordinator) Down(now wire.Time, class Class, shards ...wire.ShardID) (Cause, bool) {
	for _, id := range shards {
		if cause, down := c.shards[id].down(now, c.sender, class); down {
			cause.Group = id
			return cause, true
		}
	}
	return Cause{}, false
}

// down is [Coordinator.Down] for one shard, which may be nil. One that has lost its data is not
// down, because nobody waits for it.
func (s *shard) down(now wire.Time, sender *route.Sender, class Class) (Cause, bool) {
	if s == nil || s.route.Lost() {
		return Cause{}, false
	}
	if s.lateness.unanswered > 0 {
		return s.lateness.cause, true
	}
	cause, stalled := sender.StalledCommands(now, s.route, s.lateness.patience())
	if stalled || class != ClassRead {
		return cause, stalled
	}
	return sender.StalledReads(now, s.route, s.lateness.patience())
}
