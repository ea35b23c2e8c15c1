package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/watch"
)

// Watched is the part of a [Completion] that is about watches.
type Watched struct {
	// Replies are the result of a round of a watch.
	Replies []watch.Reply
	// Shards are the participants of a [Timestamp], or of a [Commit] that is stamped.
	Shards []watch.Shard
	idle   bool // the requests need no timestamp to be resolved
}

// Watch makes one round of a watch, with the result of [watch.Watch.Requests]. It is complete when
// all shards have answered. If the requests need no timestamp to be resolved, it is complete as
// soon as one shard has something to report.
func (c *Coordinator) Watch(now wire.Time, token uint64, requests []watch.Request) {
	defer c.check()
	if !c.admit(token, c.limitFor(false).callers) {
		return
	}
	rd := &read{token: token, round: &Watched{idle: requests[0].Need == 0}}
	for i := range requests {
		req, body := c.addRequest(rd, wire.KindWatch, requests[i].ID), requests[i].WatchRequest
		body.Nonce, req.version = req.nonce, body.Ownership
		req.Body = txn.WatchRequestBody.Append(req.Body, &body)
		if rd.round.idle {
			req.Wait = body.Patience()
		}
	}
	c.sendRead(now, rd, ResultValues)
	if c.operations[token].read == rd {
		c.watching++
	}
}

func (c *Coordinator) onChanges(now wire.Time, from Target, body []byte) {
	r := watch.Reply{ID: from.Shard}
	if txn.WatchReplyBody.Decode(body, &r.WatchReply) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	req := c.requestOf(wire.KindWatch, r.Nonce, from)
	if req == nil {
		return
	}
	if n := len(r.Changes); n > 0 {
		c.seen = max(c.seen, r.Changes[n-1].Stamp.Time)
	}
	round := req.read.round
	round.Replies = append(round.Replies, r)
	if round.idle && (len(r.Changes) > 0 || r.More) {
		req.Answered(now, from.Replica)
		c.endRead(req.read, Completion{Result: ResultValues})
		return
	}
	c.answered(now, req, from, ResultValues)
}

// waitsForChanges reports whether a read is a round of a watch that has met no obstacle, and whose
// shards are silent because nothing has changed.
func (rd *read) waitsForChanges() bool {
	return rd.round != nil && rd.round.idle && !slices.ContainsFunc(rd.requests, func(req *request) bool { return req.Cause != Cause{} })
}

// callers returns the number of operations without the watches, which wait most of the time.
func (c *Coordinator) callers() int { return len(c.operations) - c.watching }

// generations returns the participants of a transaction with their generations.
func (t *transaction) generations() []watch.Shard {
	shards := make([]watch.Shard, len(t.participants))
	for i := range t.participants {
		p := &t.participants[i]
		shards[i] = watch.Shard{ID: p.shard.id, Generation: p.session.Generation(), Known: true}
	}
	return shards
}
