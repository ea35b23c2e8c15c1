package coordinator

import (
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/turn"
)

// request is one request to one shard. At most one of read, lookup, participant and prober is set.
// All are nil if the request opens or ends a session.
type request struct {
	route.Request
	nonce uint64 // of reads and validations
	shard *shard // of the same
	// known is the shard's applied op as it was known before any request of the read was sent.
	known wire.Op
	// version is the ownership version that the request names.
	version wire.Op
	fast    fastRead
	cached  cachedRead
	// questionBody is memory for a question to followers that leaves with this request.
	questionBody [40]byte

	read        *read
	slots       []int            // indices in the read's values, for each key of this request
	users       *perm.UsersReply // where the answer to a request for user records goes
	gate        *gate.Gate       // where that to a change of the gate goes
	part        *turn.Part       // where that to a request for a turn goes
	lookup      *lookup
	participant *participant
	prober      *transaction // see probeLast
}

// firstCause returns the first known cause of some unanswered requests.
func firstCause(requests []*request) Cause {
	for _, req := range requests {
		if req.Cause != (Cause{}) {
			return req.Cause
		}
	}
	return Cause{Group: requests[0].Shard.ID, Silent: true}
}

// release forgets a request that is answered or whose answer is no longer needed.
func (c *Coordinator) release(req *request) {
	c.sender.Stop(&req.Request)
	if req.nonce != 0 {
		delete(c.requests, req.nonce)
	}
	if len(req.fast.answer) > 0 {
		c.shard(req.Shard.ID).confirming.drop(req)
	}
	c.pool.putRequest(req)
}

// onRefusal finds the refused request and sends it again, unless the refusal is final. A refusal is
// never a vote.
func (c *Coordinator) onRefusal(now wire.Time, from Target, body []byte) {
	var r txn.Refusal
	if txn.RefusalBody.Decode(body, &r) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	req := c.refusedRequest(from, &r)
	if req == nil || req.Kind != r.Kind || req.Shard.ID != from.Shard {
		c.ignore(IgnoredStale)
		return
	}
	switch {
	case r.AnswerBytes > 0 && req.read != nil:
		req.Answered(now, from.Replica)
		c.endRead(req.read, Completion{Result: ResultOverloaded, Shard: from.Shard, AnswerBytes: int(r.AnswerBytes)})
	case !c.sender.Refused(now, &req.Request, from.Replica, &r):
		c.rejected(now, req)
	case r.Reason == txn.ReasonDataLoss:
		c.dataLost(now, req)
	case r.Reason == txn.ReasonOverloaded && req.Kind == wire.KindPrepare:
		req.participant.transaction.abortIfOverloaded(now, c)
	}
}

// abortIfOverloaded aborts a transaction that holds locks while an overloaded participant keeps
// refusing it. Otherwise transaction recovery would abort it, and count it as abandoned by this
// host. Then the other participants would refuse the host, too, and so on without end.
func (t *transaction) abortIfOverloaded(now wire.Time, c *Coordinator) {
	if t.reported != 0 || now.Sub(t.begun) < times.MaxOverloadedWait {
		return
	}
	for i := range t.participants {
		p := &t.participants[i]
		if req := p.request; req != nil && req.Kind == wire.KindPrepare && req.Cause.Reason == txn.ReasonOverloaded {
			t.cause = req.Cause
			c.askOutcome(now, p, wire.KindResolve)
		}
	}
}

// dataLost completes the operations that wait for a request to a shard that has lost its data. The
// request goes on, if it is not a read.
func (c *Coordinator) dataLost(now wire.Time, req *request) {
	switch shard := c.shards[req.Shard.ID]; {
	case req.read != nil:
		c.endRead(req.read, Completion{Result: ResultRejected, Shard: req.Shard.ID, Cause: req.Cause})
	case req.prober != nil:
		req.prober.probed(now, c, req.Cause)
	case req == shard.opening:
		for len(shard.waiting) > 0 {
			c.abandon(shard.waiting[0], ResultRejected, req.Cause)
		}
	case req.participant != nil && req.participant.transaction.reported != 0: // nobody waits
	case req.Kind == wire.KindSubmit || req.Kind == wire.KindPrepare:
		c.cancelTransaction(now, req.participant.transaction, req.Cause)
	}
}

// refusedRequest returns the unanswered request that a refusal belongs to, or nil.
func (c *Coordinator) refusedRequest(from Target, r *txn.Refusal) *request {
	switch r.Kind {
	case wire.KindRead, wire.KindValidate, wire.KindScan, wire.KindWatch, wire.KindUsers:
		return c.requests[r.Nonce]
	case wire.KindSetUser, wire.KindSetGate:
		return c.requests[r.ID.Seq]
	case wire.KindOpenSession:
		if shard := c.shards[from.Shard]; shard != nil && r.ID.Seq == shard.first {
			return shard.opening
		}
	case wire.KindEndSession:
		if shard := c.shards[from.Shard]; shard != nil && r.ID.Seq == shard.first {
			return shard.ending
		}
	default:
		if r.ID.Client != c.cfg.Client {
			return c.lookupRequest(r.ID, from)
		}
		if t := c.unfinished[r.ID.Seq]; t != nil {
			if p := t.participant(from.Shard); p != nil {
				return p.request
			}
		}
	}
	return nil
}

// rejected handles a refusal that will not change if the request is retried.
func (c *Coordinator) rejected(now wire.Time, req *request) {
	if req.Cause.Reason == txn.ReasonWrongShard {
		c.refusedVersion(now, req.Shard.ID, req.version)
	}
	switch {
	case req.read != nil:
		c.endRead(req.read, Completion{Result: ResultRejected, Shard: req.Shard.ID, Cause: req.Cause})
	case req.prober != nil:
		req.prober.probed(now, c, req.Cause)
	case req.participant != nil && (req.Kind == wire.KindSubmit || req.Kind == wire.KindPrepare):
		c.rejectTransaction(now, req.participant, req.Cause)
	case req.Cause.Reason == txn.ReasonDenied && req.Kind == wire.KindOpenSession:
		c.sessionDenied(c.shards[req.Shard.ID])
	case req.Cause.Reason == txn.ReasonDenied && req.lookup != nil: // only the question is denied
		c.endLookup(req.lookup, Completion{Result: ResultUnknown, Shard: req.Shard.ID, Cause: req.Cause})
	case req.Cause.Reason == txn.ReasonWrongShard && req.lookup != nil && c.moves.followed:
		c.endLookup(req.lookup, Completion{Result: ResultRejected, Shard: req.Shard.ID, Cause: req.Cause})
	default:
		// Sessions and outcomes must arrive in the end. An operator may repair what is wrong.
		c.sender.BackOff(now, &req.Request)
	}
}
