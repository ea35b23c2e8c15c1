package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/route"
)

// Requests and the values that are in use during one call are reused, because that was measured to
// save processor time. get returns a zeroed value, whose buffers are empty.

const (
	// maxPooled bounds the requests that are kept, and the transactions.
	maxPooled = 1024
	// maxPooledBody bounds the buffer that a request keeps for its body. newBody is the size of a
	// new one, which suffices for most requests.
	maxPooledBody = 16 << 10
	newBody       = 256
)

// pool keeps requests that were answered, and the values that are in use only during one call.
type pool struct {
	requests     requests
	transactions []*transaction

	txnReply    txn.TxnReply
	readReply   txn.ReadReply
	submit      txn.Submit
	keysRequest txn.KeysRequest
	encoded     []*request
	onePart     [1]Part
	keyParts    []keyPart
	// opened and terms are for an answer of a kernel.
	opened, terms []byte
}

// requests keeps unused requests.
//
// Nothing refers to the requests in free. A request that was just put back may still be in use: by
// the functions that are about to return, and by what the next call of Ready returns, which is
// valid until the call after it. So it becomes free at the second call of Ready.
type requests struct {
	free   []*request
	older  []*request // put back before the last call of Ready
	recent []*request // put back since then
}

func (o *requests) get() *request {
	last := len(o.free) - 1
	if last < 0 {
		return new(request)
	}
	x := o.free[last]
	o.free[last] = nil
	o.free = o.free[:last]
	return x
}

func (o *requests) put(x *request) {
	o.recent = append(o.recent, x)
}

// age must be called by each call of Ready.
func (o *requests) age() {
	if len(o.older) == 0 {
		o.older, o.recent = o.recent, o.older
		return
	}
	for _, req := range o.older {
		if cap(req.Body) > maxPooledBody {
			wire.PutBuffer(req.Body)
			req.Body = nil
		}
		if cap(req.fast.answer) > maxPooledBody {
			req.fast = fastRead{}
		}
	}
	n := max(0, min(len(o.older), maxPooled-len(o.free)))
	o.free = append(o.free, o.older[:n]...)
	clear(o.older)
	o.older, o.recent = o.recent, o.older[:0]
}

func (p *pool) getRequest() *request {
	req := p.requests.get()
	body, slots := req.Body[:0], req.slots[:0]
	if body == nil {
		body = make([]byte, 0, newBody)
	}
	*req = request{Request: route.Request{Body: body}, slots: slots, fast: fastRead{answer: req.fast.answer[:0]},
		cached: cachedRead{memory: req.cached.memory[:0]}}
	return req
}

func (p *pool) putRequest(req *request) { p.requests.put(req) }

// getTransaction must be called only at the start of an operation. In the middle of another call,
// functions that are about to return may still use a transaction that was put back.
func (p *pool) getTransaction(token uint64, participants int) *transaction {
	last := len(p.transactions) - 1
	if participants != 1 || last < 0 {
		return newTransaction(token, participants)
	}
	t := p.transactions[last]
	p.transactions = p.transactions[:last]
	*t = transaction{token: token}
	t.participants = t.single[:]
	return t
}

// putTransaction takes a transaction that the low-water mark has passed. It keeps those with one
// participant, to which no delayed Commit can refer. Their garbage is expensive for programs with
// thousands of callers, because each collection scans all stacks.
func (p *pool) putTransaction(t *transaction) {
	if len(t.participants) == 1 && len(p.transactions) < maxPooled {
		p.transactions = append(p.transactions, t)
	}
}

// makeRoom gives a new request a buffer for work with large values. If that is too small after all,
// it grows like any slice. Work with many entries also gets more time.
func (req *request) makeRoom(work *txn.Work) {
	const perEntry = 32 // about the most that the encoding adds
	var size txn.Size
	if size.Add(work); size.Entries > txn.BasicEntries {
		req.Wait = wire.Duration(size.Entries) * times.PerEntry
	}
	if size.KeyBytes+size.ValueBytes > maxPooledBody {
		req.Body = wire.GetBuffer(newBody + size.Entries*perEntry + size.KeyBytes + size.ValueBytes)
	}
}

// getRequests returns n requests. The list is valid until the next call.
func (p *pool) getRequests(n int) []*request {
	p.encoded = p.encoded[:0]
	for range n {
		p.encoded = append(p.encoded, p.getRequest())
	}
	return p.encoded
}

func (p *pool) getReadReply() *txn.ReadReply {
	clear(p.readReply.Values)
	p.readReply = txn.ReadReply{Values: p.readReply.Values[:0]}
	return &p.readReply
}

func (p *pool) getTxnReply() *txn.TxnReply {
	p.txnReply = txn.TxnReply{}
	return &p.txnReply
}

// keyPart returns the part of a shard, and adds it if it is missing.
func (p *pool) keyPart(shard wire.ShardID) *keyPart {
	i := slices.IndexFunc(p.keyParts, func(part keyPart) bool { return part.shard == shard })
	if i < 0 {
		i = len(p.keyParts)
		p.keyParts = slices.Grow(p.keyParts, 1)[:i+1]
		part := &p.keyParts[i]
		*part = keyPart{shard: shard, keys: part.keys[:0], slots: part.slots[:0]}
	}
	return &p.keyParts[i]
}

// txnQueue contains transactions in the order in which they were sent.
type txnQueue struct {
	list   []*transaction
	popped int // length of the part of list that has left the queue
}

func (q *txnQueue) len() int            { return len(q.list) - q.popped }
func (q *txnQueue) all() []*transaction { return q.list[q.popped:] }
func (q *txnQueue) first() *transaction { return q.list[q.popped] }

func (q *txnQueue) push(t *transaction) {
	if len(q.list) == cap(q.list) && 2*q.popped > len(q.list) { // more than half is unused: move instead of growing
		n := copy(q.list, q.list[q.popped:])
		clear(q.list[n:])
		q.list, q.popped = q.list[:n], 0
	}
	q.list = append(q.list, t)
}

func (q *txnQueue) pop() *transaction {
	t := q.list[q.popped]
	q.list[q.popped] = nil
	if q.popped++; q.popped == len(q.list) {
		q.list, q.popped = q.list[:0], 0
	}
	return t
}
