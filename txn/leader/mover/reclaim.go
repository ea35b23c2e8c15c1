package mover

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/route"
)

// reclaim finds the slots of a shard after an accepted loss. Its copy may own slots that have left
// since, and lack others. So it asks all other shards, in rounds. If two rounds agree, they show
// one moment, and what nobody has at that moment is free.
type reclaim struct {
	*term
	// doubts: the shard has to log an Own. closed: it serves no client until then, because slots
	// may have moved.
	doubts, closed bool
	// unsavedPlan: the node's disk lacks a plan of slots, and so may lack shards that own some.
	unsavedPlan bool
	fence       wire.Op
	// round is the present one, and before the last complete one.
	round, before surveyRound
}

type surveyRound struct {
	nonce uint64
	// surveys is [move.Ownership.Surveys] when the round began.
	surveys uint64
	// claims and requests are by shard. A shard that has answered has no request.
	claims   move.Claims
	requests []*route.Request
}

// awaited returns the first shard that has not answered, or -1.
func (r *surveyRound) awaited() int {
	return slices.IndexFunc(r.requests, func(q *route.Request) bool { return q != nil })
}

// check finds out whether the shard knows its slots. It does not if an earlier generation has
// published a later version, which a node with old metadata may learn late.
func (c *reclaim) check(d *metadata.Metadata) {
	state, o := c.State, c.State.Ownership()
	published := d.SlotsOf(state.Shard()).Version
	c.doubts = !o.Removed && (o.Generation < state.Generation() || published > o.Version && published.Generation() < state.Generation())
	c.unsavedPlan = c.doubts && !d.SlotsPlanned && c.cfg.HeardOfPlan()
	c.closed = c.doubts && (d.SlotsPlanned || c.unsavedPlan || o.Moved())
	if !c.doubts {
		*c = reclaim{term: c.term}
	}
}

// tick ends a complete round, and begins the next one or logs the result.
func (c *reclaim) tick(d *metadata.Metadata) {
	o, r := c.State.Ownership(), &c.round
	if c.unsavedPlan {
		return
	}
	if !c.closed {
		c.propose(wire.KindOwn, move.OwnBody.Append(nil, &move.Own{Unchanged: true}), func() { c.check(c.cfg.Metadata()) })
		return
	}
	for g, q := range r.requests {
		if entry := d.SlotsOf(wire.ShardID(g)); q != nil && entry.Removed {
			c.Others.Stop(q)
			r.claims[g], r.requests[g] = move.Claim{Entry: entry}, nil
		}
	}
	switch {
	case r.awaited() >= 0:
	case c.agree():
		own := r.claims.Decide(c.State.Shard(), d.SlotsOf)
		own.Version, own.Surveys = r.claims[c.State.Shard()].Entry.Version, c.before.surveys
		c.round, c.before = surveyRound{}, surveyRound{}
		c.propose(wire.KindOwn, move.OwnBody.Append(nil, &own), c.wake)
	default:
		c.before, *r = *r, surveyRound{c.cfg.Rand.Uint64(), o.Surveys, make(move.Claims, len(d.Shards)), make([]*route.Request, len(d.Shards))}
		c.ask(d)
	}
}

func (c *reclaim) ask(d *metadata.Metadata) {
	r := &c.round
	if c.fence == 0 {
		c.fence = c.State.Applied()
	}
	for g := range wire.ShardID(len(r.claims)) {
		if g == c.State.Shard() {
			r.claims[g] = c.claim(d)
			continue
		}
		question := move.Survey{From: c.State.Shard(), Of: g, Fence: c.fence, Nonce: r.nonce}
		r.requests[g] = c.Others.Ask(c.at.Now, g, wire.KindSurvey, move.SurveyBody.Append(nil, &question))
	}
}

// agree reports whether the last two rounds show all shards at one moment, at which it is this
// shard's turn. Shards that have lost data decide in the order of their numbers.
func (c *reclaim) agree() bool {
	claims := c.round.claims
	if len(claims) == 0 || len(claims) != len(c.before.claims) {
		return false
	}
	for g := range claims {
		now := &claims[g]
		if !c.before.claims[g].Same(now) || int(now.Shards) > len(claims) || now.Unsure && g < int(c.State.Shard()) {
			return false
		}
	}
	return true
}

// claim describes the applied state.
func (c *reclaim) claim(d *metadata.Metadata) move.Claim {
	state, o := c.State, c.State.Ownership()
	c.check(d)
	claim := move.Claim{
		Entry: o.Entry(state.Shard()), Unsure: c.doubts, HasKeys: state.Store().Stats().Keys > 0,
		Op: state.Applied(), Clock: state.Clock(), Shards: uint32(len(d.Shards)),
	}
	if o.Out.Released != 0 {
		claim.Out = o.Out
	}
	if n := len(o.Peers); n > 0 {
		claim.Shards = max(claim.Shards, uint32(o.Peers[n-1].Shard)+1)
	}
	if n := len(o.Added); n > 0 {
		claim.Shards = max(claim.Shards, uint32(o.Added[n-1].ID)+1)
	}
	return claim
}

// answer takes the survey of another shard, and reports whether it could read it. The answer goes
// through the log, so no deposed leader gives one.
func (c *reclaim) answer(from wire.Addr, asker wire.ShardID, body []byte, unable *txn.Refusal) bool {
	m := move.Survey{}
	if move.SurveyBody.Decode(body, &m) != nil || m.From != asker || m.Of != c.State.Shard() {
		return false
	}
	reply := move.SurveyReply{Nonce: m.Nonce}
	if !c.enabled {
		reply.Reason, reply.View = unable.Reason, unable.View
		c.reply(duty.Reply, from, wire.KindSurveyReply, move.SurveyReplyBody.Append(nil, &reply))
		return true
	}
	c.proposeThen(wire.KindSurvey, body, true, func() {
		reply.Claim = c.claim(c.cfg.Metadata())
		c.reply(duty.ReplyFromDisk, from, wire.KindSurveyReply, move.SurveyReplyBody.Append(nil, &reply))
	})
	return true
}

// receive takes the answer to a survey, and reports whether it could read it.
func (c *reclaim) receive(from route.Target, body []byte) bool {
	r, m := &c.round, move.SurveyReply{}
	switch {
	case move.SurveyReplyBody.Decode(body, &m) != nil:
		return false
	case m.Nonce != r.nonce || int(from.Shard) >= len(r.requests) || r.requests[from.Shard] == nil: // a late answer
	case m.Reason != 0:
		c.Others.Repeat(c.at.Now, r.requests[from.Shard], from, m.Reason, m.View)
	default:
		r.requests[from.Shard].Answered(c.at.Now, from.Replica)
		c.Others.Stop(r.requests[from.Shard])
		r.claims[from.Shard], r.requests[from.Shard] = m.Claim, nil
	}
	return true
}

// waits says what keeps a closed shard from serving.
func (c *reclaim) waits() string {
	switch g := c.round.awaited(); {
	case !c.closed:
		return ""
	case c.unsavedPlan:
		return "the shard has lost data, and its leader's node cannot save the cluster metadata: repair its disk"
	case g >= 0:
		return fmt.Sprintf("the shard has lost data, and must ask shard %d which slots it owns: start or recover that shard", g)
	}
	return "the shard has lost data, and finds out which slots it owns"
}

// refusal returns why the shard serves no client, or nil.
func (c *reclaim) refusal() *txn.Refusal {
	if !c.closed {
		return nil
	}
	return &txn.Refusal{Reason: txn.ReasonNotReady, Detail: c.waits()}
}
