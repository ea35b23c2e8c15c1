package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
)

// read is an operation that changes nothing: a read, a scan, or the validation of a read-only
// transaction. It is complete when all shards have answered.
type read struct {
	token    uint64
	requests []*request // unanswered, in the order in which they were sent
	round    *Watched   // of a watch
	turn     *openTurn  // of a request for one
	interim  *Interim   // of such a validation
	began    fastpath.Tick
	// shared and confirmLater are the same as in [txn.ReadOptions].
	shared, confirmLater bool
	// ReadResult has the answers so far.
	ReadResult

	// Most reads have one key.
	oneValue   [1]txn.Value
	oneRequest [1]*request
}

// Read reads keys from the leaders of their shards.
//
// A linearizable read of several shards is linearizable at each of them, and as a whole if it is
// [ReadResult.Consistent]. A read at a time shows every transaction that committed up to that time,
// and no later one. A transaction that was acknowledged before the call may be later, because
// clocks differ. A shared read has at most [txn.MaxSharedKeys] keys, all of one shard.
func (c *Coordinator) Read(now wire.Time, token uint64, r txn.KeyRead) {
	defer c.check()
	if !c.admit(token, c.limitFor(false).callers) {
		return
	}
	parts := c.splitKeys(r.Keys)
	if n := len(parts); n > 0 && parts[n-1].shard == nobody {
		c.suspend(now, token, noOwner)
		return
	}
	body := &c.pool.keysRequest
	*body = txn.KeysRequest{KeyRead: txn.KeyRead{ReadOptions: r.Effective()}}
	body.ForUpdate = body.ForUpdate && len(parts) == 1 // reads of several shards could wait for each other
	body.Small, body.Restore = c.cfg.countsAsSmall(token), c.restore
	rd := newRead(token, &body.ReadOptions, len(r.Keys), len(parts))
	rd.began = c.ticks.now
	if body.Time != 0 {
		rd.Window = fastpath.At(body.Time)
	}
	for i := range parts {
		part := &parts[i]
		if body.Time > 0 && c.layout.Entry(part.shard).Changed >= int64(body.Time) {
			if !c.askFormerOwners(now, rd, part, &body.ReadOptions) {
				return
			}
			continue
		}
		req := c.addRequest(rd, wire.KindRead, part.shard)
		body.Nonce, body.Keys, body.Ownership = req.nonce, part.keys, req.version
		body.Asks = body.Time == 0 && c.asks(now, req, body.Linearizable, bytesOf(part.keys))
		if len(r.Keys) == 1 && c.cfg.CachedBytes != nil {
			req.shard.cache.prepare(c, req, body)
		}
		req.Body = txn.AppendRead(req.Body, body)
		req.slots = append(req.slots, part.slots...)
		if !rd.shared { // it waits for no lock
			c.sendBeforeRead(now, req.shard, part.keys)
		}
		clear(part.keys)
	}
	body.Keys = nil
	c.sendRead(now, rd, ResultValues)
}

// newRead returns a read with room for the answers of some shards about some keys.
func newRead(token uint64, how *txn.ReadOptions, keys, shards int) *read {
	rd := &read{token: token, shared: how.Shared, confirmLater: how.ConfirmLater}
	rd.Consistent, rd.Values, rd.requests = how.Linearizable, rd.oneValue[:], rd.oneRequest[:0]
	if keys != 1 {
		rd.Values, rd.requests = make([]txn.Value, keys), make([]*request, 0, shards)
	}
	return rd
}

func bytesOf(keys [][]byte) (n int) {
	for _, key := range keys {
		n += len(key)
	}
	return n
}

func (cfg *Config) countsAsSmall(token uint64) bool {
	return cfg.CountsAsSmall != nil && cfg.CountsAsSmall(token)
}

// validate asks each shard whether everything that a transaction has read is unchanged. interim may
// be nil.
func (c *Coordinator) validate(now wire.Time, token uint64, parts []Part, interim *Interim) {
	rd := &read{token: token, interim: interim}
	if interim != nil { // its tick is later than that of each read which has begun
		c.ticks.now++
		rd.began = c.ticks.now
	}
	for i := range parts {
		req := c.addRequest(rd, wire.KindValidate, parts[i].Shard)
		body := txn.ValidateRequest{Nonce: req.nonce, Work: parts[i].Work, Ownership: req.version, Restore: c.restore}
		if interim != nil {
			body.Interim, body.After, body.Until = true, interim.After, interim.Until
		}
		var size txn.Size
		size.Add(&body.Work)
		body.Asks = c.asks(now, req, true, size.KeyBytes)
		req.Body = txn.ValidateRequestBody.Append(req.Body, &body)
	}
	c.sendRead(now, rd, ResultCommitted)
}

// addRequest adds a request, whose body the caller must write.
func (c *Coordinator) addRequest(rd *read, kind wire.Kind, to wire.ShardID) *request {
	c.nonce++
	req, shard := c.pool.getRequest(), c.shard(to)
	req.Kind, req.Shard, req.nonce, req.read, req.known = kind, shard.route, c.nonce, rd, shard.applied
	req.shard, req.version = shard, c.layout.Version(to)
	rd.requests = append(rd.requests, req)
	return req
}

// sendRead sends the requests, unless one is too large. Without requests the operation is complete,
// with the result empty.
func (c *Coordinator) sendRead(now wire.Time, rd *read, empty Result) {
	for _, req := range rd.requests {
		if (req.Kind != wire.KindRead || req.part != nil) && c.removed(req.Shard.ID) {
			c.complete(Completion{Token: rd.token, Result: ResultMoved})
			return
		}
		if len(req.Body) > c.cfg.MaxBody {
			c.complete(Completion{Token: rd.token, Result: ResultRejected, Cause: c.tooLarge(req.Shard.ID, len(req.Body))})
			return
		}
	}
	if len(rd.requests) == 0 {
		c.completeRead(rd, Completion{Result: empty, ReadResult: ReadResult{Values: rd.Values, Pages: rd.Pages}})
		return
	}
	c.operations[rd.token] = operation{read: rd}
	for _, req := range rd.requests {
		c.requests[req.nonce] = req
		switch {
		case req.cached.source != nil:
			c.sender.SendWrapped(now, &req.Request, wire.KindCachedRead, req.cached.wrap(req.Body), onSlowPath)
		case req.fast.question != 0:
			c.sender.SendRevised(now, &req.Request, onSlowPath)
		default:
			c.sender.Send(now, &req.Request)
		}
	}
}

// endRead completes a read and drops its unanswered requests.
func (c *Coordinator) endRead(rd *read, done Completion) {
	for _, req := range rd.requests {
		c.release(req)
	}
	clear(rd.requests)
	rd.requests = rd.requests[:0]
	c.completeRead(rd, done)
}

// completeRead completes a read that has no unanswered request.
func (c *Coordinator) completeRead(rd *read, done Completion) {
	done.Token, done.Watch = rd.token, rd.round
	if rd.round != nil {
		c.watching--
	}
	c.completeOrSuspend(done, true)
}

func (c *Coordinator) cancelRead(rd *read) {
	cause := firstCause(rd.requests)
	if shard := c.shards[cause.Group]; cause.Reason == txn.ReasonQueued && shard.lateness.unanswered > 0 {
		cause = shard.lateness.cause // the turns before it wait for the outage, too
	}
	if rd.waitsForChanges() {
		cause = Cause{}
	}
	c.endRead(rd, Completion{Result: ResultCancelled, Shard: cause.Group, Cause: cause})
}

// answered removes an answered request from its read. If it was the last, the read is complete.
func (c *Coordinator) answered(now wire.Time, req *request, from Target, result Result) {
	req.Answered(now, from.Replica)
	rd, cause := req.read, req.Cause
	c.release(req)
	if i := slices.Index(rd.requests, req); i >= 0 {
		rd.requests = slices.Delete(rd.requests, i, i+1)
	}
	if len(rd.requests) == 0 {
		c.completeRead(rd, Completion{Result: result, ReadResult: rd.ReadResult, Cause: cause})
	}
}

// requestOf returns the unanswered request that an answer belongs to, or nil.
func (c *Coordinator) requestOf(kind wire.Kind, nonce uint64, from Target) *request {
	req := c.requests[nonce]
	if req == nil || req.Kind != kind || req.Shard.ID != from.Shard {
		c.ignore(IgnoredLate)
		return nil
	}
	return req
}

func (c *Coordinator) onValues(now wire.Time, from Target, body []byte) {
	r := c.pool.getReadReply()
	if txn.ReadReplyBody.DecodeShared(body, r) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	req := c.requestOf(wire.KindRead, r.Nonce, from)
	if req == nil {
		return
	}
	if req.prober != nil {
		req.Answered(now, from.Replica)
		req.prober.probed(now, c, Cause{})
		return
	}
	if len(r.Values) != len(req.slots) {
		c.ignore(IgnoredMalformed)
		return
	}
	if req.cached.wanted {
		req.shard.cache.offered(req, from, r)
	}
	if ok, confirmed := c.accepts(now, req, from, wire.KindReadReply, body, r.Terms); ok {
		req.takeValues(now, c, from, r, confirmed)
	}
}

// takeValues gives a read the values of an answer that it has accepted.
func (req *request) takeValues(now wire.Time, c *Coordinator, from Target, r *txn.ReadReply, confirmed bool) {
	for i, slot := range req.slots {
		v := &req.read.Values[slot]
		*v = r.Value(i)
		if r.Uncommitted&(1<<i) != 0 {
			req.read.Uncommitted = append(req.read.Uncommitted, slot)
		}
		if v.Value != nil { // it is part of the datagram, which is reused
			v.Value = append(make([]byte, 0, len(v.Value)), v.Value...)
		}
	}
	if several := len(req.slots) < len(req.read.Values); several && !unchangedSince(req.known, r) {
		req.read.Consistent = false
	}
	if req.read.shared {
		req.read.sharedValues(req.known, r)
	}
	if req.part != nil {
		req.onTurn(now, r)
	}
	req.read.Reserved = r.Granted
	c.ticks.learn(req, confirmed, age{r.Applied, r.Changed, r.Written, r.Clock})
	c.answered(now, req, from, ResultValues)
}

// unchangedSince reports whether the keys of a reply have had their values ever since an op. If the
// op was applied before a linearizable read began, the values were current when it began.
//
// Ops of different generations prove nothing, because a loss of data brings old versions back.
func unchangedSince(op wire.Op, r *txn.ReadReply) bool {
	return r.Applied != 0 && r.Applied.Generation() == op.Generation() && r.Changed <= op
}

func (c *Coordinator) onValidated(now wire.Time, from Target, body []byte) {
	var r txn.ValidateReply
	if txn.ValidateReplyBody.Decode(body, &r) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	req := c.requestOf(wire.KindValidate, r.Nonce, from)
	if req == nil {
		return
	}
	if ok, _ := c.accepts(now, req, from, wire.KindValidateReply, body, r.Terms); !ok {
		return
	}
	if rd := req.read; rd.interim != nil {
		rd.interim.take(&r, rd.began)
	}
	if !r.Valid {
		req.Answered(now, from.Replica)
		c.endRead(req.read, Completion{Result: ResultConflict, Shard: from.Shard, CommitResult: CommitResult{Key: r.Key}})
		return
	}
	c.answered(now, req, from, ResultCommitted)
}
