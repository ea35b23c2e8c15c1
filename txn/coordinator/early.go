package coordinator

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/tapir"
)

// Commits on the fast path, see package tapir. A transaction is sent to all replicas of its
// participants. If all participants have decided, the caller gets its answer before the logs have
// answered. Everything else depends on the logs alone: the votes, the commit time, the outcome that
// participants learn, and the low-water mark.
//
// An early reply bounds the commit time, and the client's next commit comes after that bound. So
// watches show its commits in order although the clocks of shards differ. A new leader that merges
// a proposal gives it the time at which followers have recorded it, which is during the call.

// wantsFastPath reports whether a transaction is to take the fast path. All participants must be
// able to.
func (c *Coordinator) wantsFastPath(t *transaction) bool {
	if t.stamped || t.merged || t.rank != 0 || !c.cfg.takesFastPath(&c.paths.commits) {
		return false
	}
	for i := range t.participants {
		p, ok := &t.participants[i], false
		if !p.shard.repliesEarly {
			return false
		}
		if p.cells, ok = c.cfg.proposalKeys().Cells(c.id(t), &p.work); !ok || p.work.Additions() > 0 {
			return false
		}
	}
	return true
}

func (cfg *Config) proposalKeys() tapir.Keys {
	if cfg.ProposalKeys == nil {
		return tapir.Keys{}
	}
	return cfg.ProposalKeys()
}

// propose sends a Submit or Prepare to all replicas of a participant.
func (c *Coordinator) propose(now wire.Time, p *participant, req *request) {
	req.Shard, req.participant = p.shard.route, p
	p.request = req
	command := append([]byte{byte(req.Kind)}, req.Body...)
	proposal := wire.Proposal{ProposalID: c.cfg.proposalKeys().Head(c.id(p.transaction), command), Cells: p.cells, Command: command}
	p.tally, p.hash = new(tapir.Tally), proposal.Hash
	c.sender.Propose(now, &req.Request, proposal.Append(nil))
}

// proposed returns the participant that an early reply is about, or nil.
func (c *Coordinator) proposed(from Target, id txn.ID, hash uint64) *participant {
	t := c.unfinished[id.Seq]
	if t == nil || id.Client != c.cfg.Client {
		c.ignore(IgnoredLate)
		return nil
	}
	p := t.participant(from.Shard)
	if p == nil || p.tally == nil || p.hash != hash {
		c.ignore(IgnoredStranger)
		return nil
	}
	return p
}

// onEarly handles what a leader's log will say. After a no, some version that the transaction has
// read is not the newest one any more. So it can commit nowhere, whatever the followers know.
func (c *Coordinator) onEarly(now wire.Time, from Target, body []byte) {
	var r txn.EarlyReply
	if txn.EarlyReplyBody.Decode(body, &r) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	p := c.proposed(from, r.ID, r.Hash)
	switch {
	case p == nil:
	case r.Status == txn.StatusNo:
		c.reportFastOutcome(now, p.transaction, Completion{Result: ResultConflict, Shard: from.Shard, CommitResult: CommitResult{Key: r.Key}})
	default:
		c.seen = max(c.seen, r.Time)
		p.tally.Yes(r.View, r.Incarnations)
		c.decideOnFastPath(now, p.transaction)
	}
}

func (c *Coordinator) onNoted(now wire.Time, from Target, body []byte) {
	r, ok := wire.ParseNoted(body)
	if !ok {
		c.ignore(IgnoredMalformed)
		return
	}
	if p := c.proposed(from, txn.ID{Client: txn.ClientID(r.Client), Seq: r.Seq}, r.Hash); p != nil {
		p.tally.Noted(from.Replica, r.View, r.Incarnation)
		c.decideOnFastPath(now, p.transaction)
	}
}

// decideOnFastPath reports a transaction as committed if each participant has decided on the fast
// path or has voted yes in its log.
func (c *Coordinator) decideOnFastPath(now wire.Time, t *transaction) {
	voted := true
	for i := range t.participants {
		p := &t.participants[i]
		c.seen = max(c.seen, t.time, p.voteTime)
		if p.vote != voteYes && !p.provisional {
			if voted = false; p.tally == nil || !p.tally.Decided() {
				return
			}
		}
	}
	if voted {
		c.reportVoted(now, t)
	} else if c.reportFastOutcome(now, t, Completion{Result: ResultCommitted}) {
		c.stats.FastCommits++
	}
}

// reportFastOutcome completes the operation of a transaction whose outcome cannot change any more.
// It returns false if the operation is complete already.
func (c *Coordinator) reportFastOutcome(now wire.Time, t *transaction, done Completion) bool {
	if t.stage != stageVoting || c.operations[t.token].transaction != t {
		return false
	}
	t.reported = done.Result
	if len(t.participants) > 1 {
		c.across.reported++
	}
	c.paths.countTime(now, t)
	done.Token, done.ID = t.token, c.id(t)
	c.complete(done)
	return true
}
