package coordinator

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
)

// Reads that the leader's kernel can answer, see package fastpath. Only the first copy of a request
// has a head for the kernel. So whatever goes wrong, the next copy reaches the leader's process.

// kernelReads is the state of such reads at one shard.
type kernelReads struct {
	fastpath.Client
	// ready is the number of the last Ready with a head. Such a request is alone in its datagram,
	// so the further reads of that Ready stay together and go to the process.
	ready uint64
}

// cachedRead is the state of one request.
type cachedRead struct {
	// wanted means that it asks for an offer. For staysFast see [fastpath.Client.Offered].
	wanted, staysFast bool
	// source is the kernel that may answer it, or nil if it has no head.
	source *fastpath.Source
	// memory has the key, the head and the body of the first copy.
	memory   []byte
	keyBytes int
}

// prepare lets a read of one key ask for an offer, and gives it a head if the client has one.
func (s *kernelReads) prepare(c *Coordinator, req *request, body *txn.KeysRequest) {
	if !body.MayCache() || !body.Linearizable && !body.Asks {
		return
	}
	limit := c.cfg.CachedBytes()
	if limit == 0 || !s.Wants() {
		return
	}
	r := &req.cached
	r.wanted, body.Cache = true, fastpath.Wanted
	source := s.Source(req.Shard.Next(), body.Asks, body.Linearizable)
	if source == nil || s.ready == c.stats.Readies+1 {
		return
	}
	s.ready, body.Cache = c.stats.Readies+1, fastpath.Tried
	key := body.Keys[0]
	head := readcache.Head{Nonce: req.nonce, Tag: source.Keys.Tag(req.version, key), Limit: uint32(limit), Asks: body.Asks}
	r.source, r.keyBytes, r.memory = source, len(key), head.Append(append(r.memory, key...))
}

// wrap returns the body of the first copy.
func (r *cachedRead) wrap(read []byte) []byte {
	r.memory = append(r.memory, read...)
	return r.memory[r.keyBytes:]
}

// offered takes the answer of the leader's process to a read that has asked for an offer. The same
// answer comes again if it has waited for followers.
func (s *kernelReads) offered(req *request, from Target, r *txn.ReadReply) {
	terms, _ := req.shard.confirming.terms.Parse(r.Terms)
	fate := fastpath.Expected
	switch {
	case req.cached.source == nil:
	case req.Outstanding() > 1:
		fate = fastpath.Lost
	case !readcache.Sampled(req.nonce):
		fate = fastpath.Passed
	}
	req.cached.wanted = false
	req.cached.staysFast = s.Offered(from.Replica, &terms.Members, r.Cache, fate)
}

// onCachedReply handles the answer of a kernel. It counts like an answer of the process that names
// the members of the offer. If the request has asked the followers, they must confirm these.
func onCachedReply(now wire.Time, c *Coordinator, from Target, body []byte) {
	nonce, sealed, ok := readcache.ParseAnswer(body)
	if !ok {
		c.ignore(IgnoredMalformed)
		return
	}
	req := c.requestOf(wire.KindRead, nonce, from)
	if req == nil {
		return
	}
	source := req.cached.source
	if source == nil {
		c.ignore(IgnoredMalformed)
		return
	}
	answer, opens := source.Keys.Open(c.pool.opened[:0], req.cached.memory[:req.cached.keyBytes], sealed)
	v, applied, ok := fastpath.ParseAnswer(answer)
	if !opens || !ok { // it is for another key with the same tag
		c.ignore(IgnoredMalformed)
		c.sender.Postpone(now, &req.Request, 0)
		return
	}
	shard := req.shard
	terms := fastpath.Terms{Unconfirmed: req.fast.question != 0, Saves: shard.confirming.saves, Members: source.Members}
	c.pool.opened, c.pool.terms = answer, terms.Append(c.pool.terms[:0])
	req.cached.staysFast = true
	accepted, confirmed := c.accepts(now, req, from, wire.KindCachedReply, body, c.pool.terms)
	if !accepted {
		return
	}
	shard.cache.Hit()
	c.stats.CachedReads++
	reply := c.pool.getReadReply()
	reply.Values = append(reply.Values, v)
	reply.Applied, reply.Changed = applied, v.At.Op
	req.takeValues(now, c, from, reply, confirmed)
}
