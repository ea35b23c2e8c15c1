package coordinator

import (
	"errors"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/twopc"
)

// lookup finds the outcome of another client's transaction. That client may be dead. The ID does
// not say which shards take part, so the coordinator asks all that have ever had slots.
//
// The question settles the transaction. A shard without a record logs a refusal, so a Prepare that
// arrives later fails. If the transaction is prepared at a shard, the lookup waits until
// transaction recovery has settled it. The refusal of one shard proves nothing, because the shard
// may not take part. If all refuse, the transaction is aborted.
//
// A shard that answers "none" has no record and never will. It may have committed the transaction
// and forgotten it, after all participants had applied it and the client knew. If no other shard
// knows more, the outcome is forgotten. A removed shard counts as one that answers "none".
type lookup struct {
	token    uint64
	id       txn.ID
	requests []*request // unanswered
	answered int
	refused  int // shards that logged a refusal, among those that have answered
}

func (c *Coordinator) startLookup(now wire.Time, token uint64, id txn.ID) {
	shards, err := c.layout.OwnersSince(slots.All(), 1)
	if errors.Is(err, slots.ErrMoving) {
		c.suspend(now, token, noOwner)
		return
	}
	l := &lookup{token: token, id: id}
	if errors.Is(err, slots.ErrRemoved) {
		l.answered++
	}
	c.operations[token] = operation{lookup: l}
	c.lookups[id] = append(c.lookups[id], l)
	for _, shard := range shards {
		req := c.pool.getRequest()
		req.Kind, req.Shard, req.lookup = wire.KindResolve, c.shard(shard).route, l
		req.Held, req.version = true, c.layout.Version(shard)
		req.Body = twopc.ResolveBody.Append(req.Body, &twopc.Resolve{ID: id, Credential: c.cfg.Credential, Ownership: req.version})
		l.requests = append(l.requests, req)
		c.sender.Send(now, &req.Request)
	}
}

// endLookup completes a lookup and drops its unanswered requests.
func (c *Coordinator) endLookup(l *lookup, done Completion) {
	for _, req := range l.requests {
		c.release(req)
	}
	l.requests = nil
	if rest := slices.DeleteFunc(c.lookups[l.id], func(o *lookup) bool { return o == l }); len(rest) > 0 {
		c.lookups[l.id] = rest
	} else {
		delete(c.lookups, l.id)
	}
	done.Token, done.ID = l.token, l.id
	c.completeOrSuspend(done, true)
}

func (c *Coordinator) cancelLookup(l *lookup) {
	cause := firstCause(l.requests)
	c.endLookup(l, Completion{Result: ResultUnknown, Shard: cause.Group, Cause: cause})
}

// onOtherClient handles a shard's answer about another client's transaction.
func (c *Coordinator) onOtherClient(now wire.Time, from Target, r *txn.TxnReply) {
	lookups := slices.Clone(c.lookups[r.ID]) // a lookup that ends here leaves the list
	if len(lookups) == 0 {
		c.ignore(IgnoredStranger)
	}
	for _, l := range lookups {
		c.onLookup(now, l, from, r)
	}
}

func (c *Coordinator) onLookup(now wire.Time, l *lookup, from Target, r *txn.TxnReply) {
	req := l.request(from.Shard)
	if req == nil {
		c.ignore(IgnoredLate)
		return
	}
	req.Answered(now, from.Replica)
	switch r.Status {
	case txn.StatusCommitted:
		c.endLookup(l, Completion{Result: ResultCommitted, Shard: from.Shard, CommitResult: CommitResult{Time: r.Time}})
	case txn.StatusNo, txn.StatusAborted:
		c.endLookup(l, Completion{Result: ResultConflict, Shard: from.Shard, CommitResult: CommitResult{Key: r.Key}})
	case txn.StatusYes:
		req.Cause = Cause{Group: from.Shard, Status: r.Status, Detail: "its participants are about to settle it"}
		c.sender.Postpone(now, &req.Request, times.RecoveryPause)
	case txn.StatusRefused, txn.StatusNone:
		c.onNoRecord(l, req, r.Status)
	default:
		c.ignore(IgnoredMalformed)
	}
}

// onNoRecord handles a shard that has neither a vote nor an outcome, and never will.
func (c *Coordinator) onNoRecord(l *lookup, req *request, status txn.Status) {
	l.requests = slices.DeleteFunc(l.requests, func(o *request) bool { return o == req })
	c.release(req)
	l.answered++
	if status == txn.StatusRefused {
		l.refused++
	}
	switch {
	case len(l.requests) > 0:
	case l.refused == l.answered:
		c.endLookup(l, Completion{Result: ResultConflict})
	default:
		c.endLookup(l, Completion{Result: ResultForgotten})
	}
}

func (l *lookup) request(shard wire.ShardID) *request {
	for _, req := range l.requests {
		if req.Shard.ID == shard {
			return req
		}
	}
	return nil
}

// lookupRequest returns the unanswered request that a refusal belongs to, or nil.
func (c *Coordinator) lookupRequest(id txn.ID, from Target) *request {
	for _, l := range c.lookups[id] {
		if req := l.request(from.Shard); req != nil && req.SentTo() == from.Replica {
			return req
		}
	}
	return nil
}
