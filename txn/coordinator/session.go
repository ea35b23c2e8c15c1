package coordinator

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/route"
)

// shard is what the coordinator knows about one shard, above all the client's session there.
type shard struct {
	id    wire.ShardID
	route *route.Shard
	// applied is the highest op that an answer to a read has reported as applied.
	applied    wire.Op
	heard      fastpath.Heard
	confirming confirming
	cache      kernelReads

	// session is the op that opened the session, or 0 if there is none.
	session    wire.Op
	generation wire.Generation // of the shard when it opened the session
	first      uint64          // the sequence number in the last OpenSession
	usedAt     wire.Time       // when the session was last known to be valid
	// deletesOnly means that the session admits only transactions that delete, because it takes a
	// reserved place. openingForDeletes asks for such a place, if the shard has no other.
	deletesOnly, openingForDeletes bool

	opening, ending *request       // the unanswered OpenSession and EndSession
	waiting         []*transaction // for the session

	repliesEarly bool          // the leader's last answer has said so
	earlySaves   wire.Duration // see [txn.TxnReply]

	remindedAt wire.Time // see remind

	unqueued unqueuedCalls

	// delayed are the participants whose Commit waits for a later request, until delayedUntil.
	delayed      []*participant
	delayedUntil wire.Time
	// awaited has the last writes for whose locks requests have waited, see expectWaiters.
	awaited [8]keyFilter

	unfinished int // transactions that the shard may still hold open
	undecided  int // those of them whose outcome this client does not know
	// records counts the transactions above the low-water mark, because the shard keeps a record of
	// each.
	records int
	aside   asideAt

	lateness lateness
}

func (c *Coordinator) shard(id wire.ShardID) *shard {
	s := c.shards[id]
	if s == nil {
		s = &shard{id: id, route: c.sender.Shard(id)}
		c.shards[id] = s
	}
	return s
}

// ready reports whether a transaction can use the session. A session that was idle for too long may
// have expired, and then the outcome of the transaction would be unknown. But a new session would
// end the old one, with the records from which this client has yet to learn an outcome.
func (s *shard) ready(now wire.Time, maxIdle wire.Duration, deletesOnly bool) bool {
	if s.session == 0 || s.opening != nil || s.deletesOnly && !deletesOnly {
		return false
	}
	return s.undecided > 0 || now.Sub(s.usedAt) < maxIdle
}

// openSession requests a new session, unless this is under way. The sequence number in the request
// is not used for anything else. Transactions that wait for the session get higher ones.
func (c *Coordinator) openSession(now wire.Time, shard *shard, deletesOnly bool) {
	if shard.opening != nil {
		return
	}
	if shard.ending != nil { // the new session replaces the old one
		c.release(shard.ending)
		shard.ending = nil
	}
	shard.session, shard.first, shard.openingForDeletes = 0, c.nextSeq, deletesOnly
	c.nextSeq++
	body := txn.OpenSession{Client: c.cfg.Client, First: shard.first, DeletesOnly: deletesOnly, Credential: c.cfg.Credential, Salt: c.salt}
	shard.opening = c.pool.getRequest()
	shard.opening.Kind, shard.opening.Shard = wire.KindOpenSession, shard.route
	shard.opening.Body = txn.OpenSessionBody.Append(shard.opening.Body, &body)
	c.sender.Send(now, &shard.opening.Request)
}

// awaitFloor asks again for a session that a shard has opened below [feature.Oldest]. Only a node
// of an earlier release does that, and it could give a transaction another meaning. No transaction
// goes without a session, so all other code can rely on that level.
func (c *Coordinator) awaitFloor(now wire.Time, shard *shard, level wire.Level) {
	shard.opening.Cause = Cause{Group: shard.id, Reason: txn.ReasonNotReady, Detail: fmt.Sprintf(
		"the shard is at feature level %d, and this client needs %d: upgrade and start all its nodes, and remove feature-level from their config files",
		level, feature.Oldest)}
	c.sender.BackOff(now, &shard.opening.Request)
}

func (c *Coordinator) onSession(now wire.Time, from Target, body []byte) {
	var r txn.SessionReply
	if txn.SessionReplyBody.Decode(body, &r) != nil || r.Session == 0 {
		c.ignore(IgnoredMalformed)
		return
	}
	shard := c.shards[from.Shard]
	if shard == nil || r.Client != c.cfg.Client {
		c.ignore(IgnoredStranger)
		return
	}
	if shard.opening == nil || r.First != shard.first {
		c.ignore(IgnoredLate)
		return
	}
	shard.opening.Answered(now, from.Replica)
	if r.Level < feature.Oldest {
		c.awaitFloor(now, shard, r.Level)
		return
	}
	c.releaseOpening(shard)
	shard.session, shard.generation, shard.usedAt, shard.deletesOnly = r.Session, r.Generation, now, r.Reserved
	waiting := shard.waiting
	shard.waiting = nil
	if shard.deletesOnly { // the others would replace the session, so they must come later
		slices.SortStableFunc(waiting, func(a, b *transaction) int { return deletesFirst(a) - deletesFirst(b) })
	}
	for _, t := range waiting {
		c.proceed(now, t)
	}
}

// releaseOpening releases an answered OpenSession.
func (c *Coordinator) releaseOpening(shard *shard) {
	c.release(shard.opening)
	shard.opening = nil
}

func deletesFirst(t *transaction) int {
	if t.deletesOnly {
		return 0
	}
	return 1
}

// sessionRefused handles a shard that has no place for another session. Waiting transactions fail.
// Those that only delete may have waited for an ordinary session. They try again and ask for a
// reserved place.
func (c *Coordinator) sessionRefused(now wire.Time, shard *shard, status txn.Status) {
	c.releaseOpening(shard)
	waiting := shard.waiting
	shard.waiting = nil
	for _, t := range waiting {
		if !t.deletesOnly || shard.openingForDeletes {
			c.abandon(t, ResultOverloaded, noPlace(shard, status))
		}
	}
	for _, t := range waiting {
		if t.stage == stageNew {
			c.proceed(now, t)
		}
	}
}

// sessionDenied handles a shard that opens no session, because the credential is revoked.
func (c *Coordinator) sessionDenied(shard *shard) {
	cause := shard.opening.Cause
	c.releaseOpening(shard)
	for len(shard.waiting) > 0 {
		c.abandon(shard.waiting[0], ResultRejected, cause)
	}
}

func noPlace(shard *shard, status txn.Status) Cause {
	return Cause{Group: shard.id, Status: status, Detail: "the shard has too many clients, or too many from the address of this one"}
}

// End ends the client's sessions, so that the shards need not keep them until they expire. Use it
// before the client stops. Later transactions open new sessions.
//
// End skips sessions with unfinished transactions, whose outcome may depend on the session, and
// those that are being opened. Call it again to end them later.
//
// A late copy of an OpenSession opens another session, which stays unused and expires. Everything
// else that is still on its way names a session that is closed, and is refused.
func (c *Coordinator) End(now wire.Time) {
	var shards []*shard
	for _, s := range c.shards {
		settled := s.unfinished == 0
		if s.session != 0 && s.opening == nil && len(s.waiting) == 0 && settled {
			shards = append(shards, s)
		}
	}
	slices.SortFunc(shards, func(a, b *shard) int { return cmp.Compare(a.id, b.id) })
	for _, s := range shards {
		body := txn.EndSession{Client: c.cfg.Client, First: s.first, Session: s.session, LowWater: c.lowWaterMark(), Credential: c.cfg.Credential}
		s.session = 0
		s.ending = c.pool.getRequest()
		s.ending.Kind, s.ending.Shard = wire.KindEndSession, s.route
		s.ending.Body = txn.EndSessionBody.Append(s.ending.Body, &body)
		c.sender.Send(now, &s.ending.Request)
	}
	c.check()
}

// Ending returns the number of sessions whose end was not acknowledged yet. It includes those that
// are being opened, which [Coordinator.End] cannot end yet.
func (c *Coordinator) Ending() int {
	n := 0
	for _, shard := range c.shards {
		if shard.ending != nil || shard.opening != nil {
			n++
		}
	}
	return n
}
