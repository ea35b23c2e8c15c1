package leader

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

// What the leader needs for every request is reused, so that a steady load allocates nothing. get
// returns a zeroed value, whose buffers are empty.

const (
	// maxPooledRequests bounds the requests that are kept: what a burst of clients has in flight.
	maxPooledRequests = 1024
	// maxPooledBytes bounds the buffer that a request keeps. Larger ones go to wire.PutBuffer.
	maxPooledBytes = 4 << 10

	// These bound the batches of reads that are kept, and their buffers: what arrives under load
	// before one read-index round.
	maxPooledBatches = 16
	maxPooledReads   = 256
	maxPooledText    = 16 << 10

	// maxPooledPairs bounds the list that is kept for the pages of scans.
	maxPooledPairs = 1024

	// arenaBytes is the size of the first buffer of an arena, and maxArenaBytes that of the
	// largest: what is answered under load between two calls of Ready.
	arenaBytes    = 4 << 10
	maxArenaBytes = 64 << 10
)

// pool keeps requests, and the values that are in use only during one call.
type pool struct {
	requests []*request
	entry    entryRequests

	txnReply    txn.TxnReply
	readDecoder txn.ReadDecoder
	read        read
	readReply   txn.ReadReply
	pairs       []txn.Pair // empty, for the next page
}

// entryRequests are the requests and commands of the entry that is being applied. See
// [Leader.Decoded].
type entryRequests struct {
	requests []*request
	commands []participant.Command
}

func (e *entryRequests) reset() {
	clear(e.requests)
	clear(e.commands)
	e.requests, e.commands = e.requests[:0], e.commands[:0]
}

// getRequest returns a request with the bytes of a command.
func (p *pool) getRequest(kind wire.Kind, body []byte) *request {
	var r *request
	if n := len(p.requests); n > 0 {
		r, p.requests = p.requests[n-1], p.requests[:n-1]
	} else {
		r = new(request)
	}
	r.kind, r.senders = kind, r.firstSender[:0]
	if 1+len(body) > maxPooledBytes {
		r.bytes = wire.GetBuffer(1 + len(body))
	}
	r.bytes = append(append(slices.Grow(r.bytes, 1+len(body)), byte(kind)), body...)
	return r
}

// putRequest keeps a request for the next command. keepBytes tells whether the bytes may be
// overwritten.
func (p *pool) putRequest(r *request, keepBytes bool) {
	if keepBytes && cap(r.bytes) > maxPooledBytes {
		wire.PutBuffer(r.bytes)
	}
	if len(p.requests) == maxPooledRequests {
		return
	}
	b := r.bytes[:0]
	if !keepBytes || cap(b) > maxPooledBytes {
		b = nil
	}
	*r = request{bytes: b}
	p.requests = append(p.requests, r)
}

// release gives a request back to the pool. It must not be in flight or wait any more.
//
// The bytes of a command that was applied are in the log, which has a copy. They are overwritten by
// the next request, because no proposal refers to them any more: in one term each proposal is
// applied, or returned with NotProposed, once. Until then the request is in flight, so that the
// same bytes are not proposed twice. If a request has left the set of requests in flight earlier,
// this is not certain. Then no bytes are overwritten until the end of the term.
func (l *Leader) release(r *request) {
	if l.inFlight.byHash[r.hash] == r || r.order.Waits() {
		panic("leader: a request is released that is still in flight")
	}
	if r.command != nil {
		l.decoder.Release(r.command)
	}
	l.pool.putRequest(r, !r.proposed || !l.inFlight.replaced)
}

func (p *pool) getReadReply() *txn.ReadReply { return &p.readReply }

func (p *pool) putReadReply() {
	values := p.readReply.Values
	clear(values)
	p.readReply = txn.ReadReply{Values: values[:0]}
}

func (p *pool) putPairs(pairs []txn.Pair) {
	clear(pairs)
	if cap(p.pairs) < cap(pairs) && cap(pairs) <= maxPooledPairs {
		p.pairs = pairs[:0]
	}
}

// batchPool keeps batches of reads with their buffers.
type batchPool []*readBatch

func (p *batchPool) get() *readBatch {
	n := len(*p)
	if n == 0 {
		return new(readBatch)
	}
	b := (*p)[n-1]
	*p = (*p)[:n-1]
	return b
}

func (p *batchPool) put(b *readBatch) {
	if len(*p) == maxPooledBatches || len(b.reads) > maxPooledReads || len(b.keys) > maxPooledReads || len(b.text) > maxPooledText {
		return
	}
	clear(b.reads)
	clear(b.keys)
	*b = readBatch{reads: b.reads[:0], keys: b.keys[:0], text: b.text[:0]}
	*p = append(*p, b)
}

// arena is a buffer from which the bodies of replies are cut.
//
// Invariant: no body since the last reset uses the capacity of free.
type arena struct {
	buffer, free []byte
	large        [][]byte // from wire.GetBuffer
}

// reset frees the memory of all bodies.
func (a *arena) reset() {
	for _, buffer := range a.large {
		wire.PutBuffer(buffer)
	}
	clear(a.large)
	a.free, a.large = a.buffer[:0], a.large[:0]
}

// append returns what write appends to an empty slice. It does not change before the next reset.
func (a *arena) append(write func([]byte) []byte) []byte {
	if cap(a.free) < arenaBytes/8 {
		a.buffer = make([]byte, 0, min(max(2*cap(a.buffer), arenaBytes), maxArenaBytes))
		a.free = a.buffer
	}
	body := write(a.free)
	if len(body) <= cap(a.free) { // otherwise write has allocated a larger slice
		a.free = a.free[len(body):len(body)]
	}
	return slices.Clip(body)
}

// appendSized does the same for a body of about so many bytes. If it is long, it gets memory of its
// own.
func (a *arena) appendSized(bytes int, write func([]byte) []byte) []byte {
	if bytes > max(cap(a.buffer), arenaBytes)/8 {
		buffer := wire.GetBuffer(bytes + bytes/8)
		a.large = append(a.large, buffer)
		return write(buffer)
	}
	return a.append(write)
}
