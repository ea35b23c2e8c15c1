package transport

import (
	"context"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// maxPeerBytes bounds the queue for one address: two large frames. A peer that has not
	// taken them does not gain by a third.
	maxPeerBytes = 2 * basicStreamed
	// maxNodeBytes bounds the queues for all nodes together: one large frame for each of
	// the other replicas. maxClientBytes does the same for clients; one host has at most half of
	// it.
	maxNodeBytes   = wire.MaxReplicas * basicStreamed
	maxClientBytes = 6 * basicStreamed
	// maxPeerAnswers is how much may be queued for a client when another answer is made for it, and
	// maxAnswers is how much may be queued for all clients. One host has at most half of it.
	maxPeerAnswers = 1 << 20
	maxAnswers     = 32 << 20
	// chunkBytes is the size of the buffers that small datagrams share.
	chunkBytes = 8 << 10
	// allChunks is more than any queue has.
	allChunks = math.MaxInt
)

// peer is an address that has a connection, or for which data waits.
type peer struct {
	sendQueue
	addr   wire.Addr
	client bool     // it opens the connections, not this side
	conn   *tcpConn // on which to send, or nil; guarded by manager.mu
	dialState
}

// usage counts the clients or the nodes, all or those on one host, and what is queued for them.
type usage struct {
	peers  int
	queued atomic.Int64
}

func (u *usage) bytes() int { return int(u.queued.Load()) }

// group says whom a usage counts. The zero host stands for all hosts.
type group struct {
	clients bool
	host    wire.Host
}

// usageOf returns the usage of a group. It is called with mu held, as are the next two methods.
func (m *manager) usageOf(g group) *usage {
	if u := m.usage[g]; u != nil {
		return u
	}
	return new(usage)
}

// addPeer adds an address with an empty queue.
func (m *manager) addPeer(addr wire.Addr, client bool) *peer {
	join := func(g group) *usage {
		u := m.usageOf(g)
		u.peers++
		m.usage[g] = u
		return u
	}
	p := &peer{addr: addr, client: client}
	p.format, p.queued = m.format, make(chan struct{}, 1)
	p.all, p.host = join(group{clients: client}), join(group{client, wire.HostOf(addr)})
	p.ctx, p.cancel = context.WithCancel(m.ctx)
	m.peers[addr] = p
	return p
}

// removeIfUnused removes a peer that has no connection and gets none. The queue of a tunnel ends
// with its connection, and that of a stream waits for the next one.
func (m *manager) removeIfUnused(p *peer) {
	if p.conn != nil || p.dialing || m.format == streamFormat && p.own.bytes() > 0 || m.peers[p.addr] != p {
		return
	}
	p.cancel()
	delete(m.peers, p.addr)
	p.all.peers--
	if p.host.peers--; p.host.peers == 0 {
		delete(m.usage, group{p.client, wire.HostOf(p.addr)})
	}
}

// hasRoom reports whether n more bytes may be queued for a peer. Clients and nodes have separate
// limits, and a host with many clients has half of theirs.
func (p *peer) hasRoom(n int) bool {
	if n = min(n, basicStreamed); p.client {
		return p.all.bytes()+n <= maxClientBytes && p.host.bytes()+n <= maxClientBytes/2
	}
	return p.all.bytes()+n <= maxNodeBytes
}

// sendQueue holds the datagrams for one peer. Any goroutine may add one, and never waits for the
// network. One goroutine drains it.
//
// Invariant: own is the cost of chunks, and a part of host and of all.
type sendQueue struct {
	format    format
	ctx       context.Context // ends when the peer is removed
	cancel    context.CancelFunc
	queued    chan struct{} // has room for one signal to drain
	own       usage
	host, all *usage

	mu sync.Mutex
	// chunks are datagrams with their prefixes. Nothing may be appended to the first sealed ones.
	// The datagrams of streams are too large to share a chunk.
	chunks [][]byte
	sealed int
}

// push queues a copy of a datagram. It fails if the queue has ended or is full. It also fails for a
// large datagram that is in the queue already, so that retransmitted requests add no load.
func (q *sendQueue) push(offset uint16, data []byte) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	same := func(chunk []byte) bool { return wire.SameContent(chunk[q.format:], data) }
	if q.ctx.Err() != nil || q.own.bytes()+min(len(data), basicStreamed) > maxPeerBytes || len(data) > chunkBytes && slices.ContainsFunc(q.chunks, same) {
		return false
	}
	n, last := int(q.format)+len(data), len(q.chunks)-1
	if last >= q.sealed && len(q.chunks[last])+n <= chunkBytes {
		q.chunks[last] = append(q.format.appendPrefix(q.chunks[last], len(data), offset), data...)
	} else {
		chunk := append(q.format.appendPrefix(wire.GetBuffer(max(n, chunkBytes)), len(data), offset), data...)
		q.chunks = append(q.chunks, chunk)
		q.count(chunk, +1)
	}
	signal(q.queued)
	return true
}

// count adds or subtracts the cost of a chunk: the datagram of a stream, or all the memory of a
// tunnel's chunk, which small datagrams may leave nearly empty.
func (q *sendQueue) count(chunk []byte, sign int) {
	cost := cap(chunk)
	if q.format == streamFormat {
		cost = min(len(chunk)-int(streamFormat), basicStreamed)
	}
	for _, u := range [...]*usage{q.all, q.host, &q.own} {
		u.queued.Add(int64(sign * cost))
	}
}

// front seals the first chunks, until they have at least limit bytes, and appends them to a list.
func (q *sendQueue) front(list net.Buffers, limit int) net.Buffers {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.sealed = 0; q.sealed < len(q.chunks) && limit > 0; q.sealed++ {
		limit -= len(q.chunks[q.sealed])
	}
	return append(list, q.chunks[:q.sealed]...)
}

// free removes up to n chunks from the front, and returns their number. None may be being written.
func (q *sendQueue) free(n int) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	n = min(n, len(q.chunks))
	for _, chunk := range q.chunks[:n] {
		q.count(chunk, -1)
		wire.PutBuffer(chunk)
	}
	q.chunks, q.sealed = slices.Delete(q.chunks, 0, n), 0
	return n
}

// drain passes the front of the queue to write, which frees the chunks that it is done with. It
// queues a keepalive for each tick. When the queue ends, it drops the rest. The protocols
// retransmit it.
func (q *sendQueue) drain(limit int, ticks <-chan time.Time, write func(chunks *net.Buffers)) {
	var list, rest net.Buffers
	for q.ctx.Err() == nil {
		if list = q.front(list[:0], limit); len(list) > 0 {
			rest = list
			write(&rest)
			clear(list)
			continue
		}
		select {
		case <-q.queued:
		case <-ticks:
			q.push(0, nil)
		case <-q.ctx.Done():
		}
	}
	q.free(allChunks)
}

// signal sends on a channel with room for one signal, unless it has one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
