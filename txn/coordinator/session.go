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
	level      wire.Level      // of the shard in its last answer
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
	g := c.shards[id]
	if g == nil {
		g = &shard{id: id, route: c.sender.Shard(id)}
		c.shards[id] = g
	}
	return g
}

// Level returns the feature level that a shard has last reported. [Coordinator.CommitTimestamp]
// makes it report again.
func (c *Coordinator) Level(id wire.ShardID) wire.Level { return c.shard(id).level }

// ready reports whether a transaction can use the session. A session that was idle for too long may
// have expired, and then the outcome of the transaction would be unknown. But a new session would
// end the old one, with the records from which this client has yet to learn an outcome.
func (g *shard) ready(now wire.Time, maxIdle wire.Duration, deletesOnly bool) bool {
	if g.session == 0 || g.opening != nil || g.deletesOnly && !deletesOnly {
		return false
	}
	return g.undecided > 0 || now.Sub(g.usedAt) < maxIdle
}

// openSession requests a new session, unless this is under way. The sequence number in the request
// is not used for anything else. Transactions that wait for the session get higher ones.
func (c *Coordinator) openSession(now wire.Time, g *shard, deletesOnly bool) {
	if g.opening != nil {
		return
	}
	if g.ending != nil { // the new session replaces the old one
		c.release(g.ending)
		g.ending = nil
	}
	g.session, g.first, g.openingForDeletes = 0, c.nextSeq, deletesOnly
	c.nextSeq++
	body := txn.OpenSession{Client: c.cfg.Client, First: g.first, DeletesOnly: deletesOnly, Credential: c.cfg.Credential, Salt: c.salt}
	g.opening = c.pool.getRequest()
	g.opening.Kind, g.opening.Shard = wire.KindOpenSession, g.route
	g.opening.Body = txn.OpenSessionBody.Append(g.opening.Body, &body)
	c.sender.Send(now, &g.opening.Request)
}

// awaitFloor asks again for a session that a shard has opened below [feature.Oldest]. Only a node
// of an earlier release does that, and it could give a transaction another meaning. No transaction
// goes without a session, so all other code can rely on that level.
func (c *Coordinator) awaitFloor(now wire.Time, g *shard, level wire.Level) {
	g.opening.Cause = Cause{Group: g.id, Reason: txn.ReasonNotReady, Detail: fmt.Sprintf(
		"the shard is at feature level %d, and this client needs %d: upgrade and start all its nodes, and remove feature-level from their config files",
		level, feature.Oldest)}
	c.sender.BackOff(now, &g.opening.Request)
}

func (c *Coordinator) onSession(now wire.Time, from Target, body []byte) {
	var r txn.SessionReply
	if txn.SessionReplyBody.Decode(body, &r) != nil || r.Session == 0 {
		c.ignore(IgnoredMalformed)
		return
	}
	g := c.shards[from.Shard]
	if g == nil || r.Client != c.cfg.Client {
		c.ignore(IgnoredStranger)
		return
	}
	if g.opening == nil || r.First != g.first {
		c.ignore(IgnoredLate)
		return
	}
	g.opening.Answered(now, from.Replica)
	if r.Level < feature.Oldest {
		c.awaitFloor(now, g, r.Level)
		return
	}
	c.releaseOpening(g)
	g.session, g.generation, g.usedAt, g.deletesOnly = r.Session, r.Generation, now, r.Reserved
	g.level = r.Level
	waiting := g.waiting
	g.waiting = nil
	if g.deletesOnly { // the others would replace the session, so they must come later
		slices.SortStableFunc(waiting, func(a, b *transaction) int { return deletesFirst(a) - deletesFirst(b) })
	}
	for _, t := range waiting {
		c.proceed(now, t)
	}
}

// releaseOpening releases an answered OpenSession.
func (c *Coordinator) releaseOpening(g *shard) {
	c.release(g.opening)
	g.opening = nil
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
func (c *Coordinator) sessionRefused(now wire.Time, g *shard, status txn.Status) {
	c.releaseOpening(g)
	waiting := g.waiting
	g.waiting = nil
	for _, t := range waiting {
		if !t.deletesOnly || g.openingForDeletes {
			c.abandon(t, ResultOverloaded, noPlace(g, status))
		}
	}
	for _, t := range waiting {
		if t.stage == stageNew {
			c.proceed(now, t)
		}
	}
}

// sessionDenied handles a shard that opens no session, because the credential is revoked.
func (c *Coordinator) sessionDenied(g *shard) {
	cause := g.opening.Cause
	c.releaseOpening(g)
	for len(g.waiting) > 0 {
		c.abandon(g.waiting[0], ResultRejected, cause)
	}
}

func noPlace(g *shard, status txn.Status) Cause {
	return Cause{Group: g.id, Status: status, Detail: "the shard has too many clients, or too many from the address of this one"}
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
	for _, g := range c.shards {
		settled := g.unfinished == 0
		if g.session != 0 && g.opening == nil && len(g.waiting) == 0 && settled {
			shards = append(shards, g)
		}
	}
	slices.SortFunc(shards, func(a, b *shard) int { return cmp.Compare(a.id, b.id) })
	for _, g := range shards {
		body := txn.EndSession{Client: c.cfg.Client, First: g.first, Session: g.session, LowWater: c.lowWaterMark(), Credential: c.cfg.Credential}
		g.session = 0
		g.ending = c.pool.getRequest()
		g.ending.Kind, g.ending.Shard = wire.KindEndSession, g.route
		g.ending.Body = txn.EndSessionBody.Append(g.ending.Body, &body)
		c.sender.Send(now, &g.ending.Request)
	}
	c.check()
}

// Ending returns the number of sessions whose end was not acknowledged yet. It includes those that
// are being opened, which [Coordinator.End] cannot end yet.
func (c *Coordinator) Ending() int {
	n := 0
	for _, g := range c.shards {
		if g.ending != nil || g.opening != nil {
			n++
		}
	}
	return n
}
