package coordinator

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// Provisional votes. A leader sends its final vote when the disks of its shard have it, and a
// provisional one before. The caller gets its answer from the provisional votes. Commit, Abort and
// the low-water mark follow only the final ones: a power loss can take a provisional vote from one
// participant while the others keep running.

// acrossShards counts transactions over several shards.
type acrossShards struct {
	sent uint64
	// reported are those whose callers have their answers, and whose final votes are missing.
	reported int
}

// endVoting is called before a transaction enters another stage.
func (t *transaction) endVoting(c *Coordinator) {
	if t.stage == stageVoting && t.reported != 0 && len(t.participants) > 1 {
		c.across.reported--
	}
	t.dropProbe(c)
}

// AwaitsVotes reports whether a transaction holds locks until further replies are stepped, although
// its caller has an answer.
func (c *Coordinator) AwaitsVotes() bool { return c.across.reported > 0 }

// takesProvisional counts a new transaction over several shards, and reports whether it asks for
// provisional votes.
func (c *Coordinator) takesProvisional() bool {
	c.across.sent++
	return c.across.sent > uint64(c.cfg.FinalFirst)
}

// onProvisional handles a vote that is chosen and not on disk yet.
func (c *Coordinator) onProvisional(now wire.Time, p *participant, r *txn.TxnReply) {
	t := p.transaction
	if t.stage != stageVoting || p.vote != voteNone {
		c.ignore(IgnoredLate)
		return
	}
	if p.request != nil && !r.Awaited {
		c.sender.AwaitDisks(now, &p.request.Request)
	}
	switch {
	case r.Status == txn.StatusNo && t.merged: // its parts are sent again, which needs a final no
	case c.refusedByLog(p, r): // it is sent again, too
	case r.Status == txn.StatusNo && p.tally != nil: // a cold start may merge the proposal, and vote yes
	case r.Status == txn.StatusNo:
		c.reportFastOutcome(now, t, conflict(p, r))
	case r.Status != txn.StatusYes && (p != t.last || r.Status != txn.StatusCommitted):
		c.ignore(IgnoredMalformed)
	case !p.provisional:
		p.provisional, p.sums, p.voteTime = true, r.Sums, r.Time
		if t.hurried {
			c.hurryAt(p)
		}
		c.decideOnFastPath(now, t)
	}
}

// reportVoted reports a transaction as committed for which all participants have voted yes, some of
// them provisionally.
func (c *Coordinator) reportVoted(now wire.Time, t *transaction) {
	sums, ok := t.sums()
	if !ok {
		return
	}
	done := Completion{Result: ResultCommitted, CommitResult: CommitResult{Time: t.time, Sums: sums}}
	for i := range t.participants {
		done.Time = max(done.Time, t.participants[i].voteTime)
	}
	if t.stamped {
		done.Watch = &Watched{Shards: t.generations()}
	}
	c.seen = max(c.seen, done.Time)
	c.reportFastOutcome(now, t, done)
}

// hurry handles the report that a request waits for the locks of a transaction at one participant.
// They are released only when the votes of all participants are on disk, so the others must not
// delay their writes either. One that has not voted may wait for that very request.
func (c *Coordinator) hurry(now wire.Time, t *transaction) {
	if t.hurried || t.stage != stageVoting {
		return
	}
	t.hurried = true
	for i := range t.participants {
		if p := &t.participants[i]; p.provisional {
			c.hurryAt(p)
		} else if p.request != nil && p.vote == voteNone && !p.awaited {
			c.endLockWait(now, p)
		}
	}
}

// endLockWait tells a participant that its Prepare should not wait for locks any more. If it has
// waited, its copies have become rare, and would show only late that the shard's log stands still.
func (c *Coordinator) endLockWait(now wire.Time, p *participant) {
	req := &p.request.Request
	c.sender.Tell(req, wire.KindRead, txn.AppendRead(nil, txn.Awaited{Seq: p.transaction.seq}))
	if req.Cause.Reason == txn.ReasonLocked {
		c.sender.Postpone(now, req, times.Retry)
	}
}

// hurryAt asks a participant that has voted provisionally for its final vote. A leader writes
// without a pause for the answer to a Resolve, which changes nothing where there is a vote.
func (c *Coordinator) hurryAt(p *participant) {
	if p.request != nil && !p.awaited && !p.transaction.urgent { // otherwise leaders hurry anyway
		c.sender.Tell(&p.request.Request, wire.KindResolve, c.appendResolve(nil, p))
	}
}
