package transport

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/paxos/wire"
)

// A tunnel is a TCP connection from a client to the base port of a node. It carries the datagrams
// for all ports of that node, and their answers. After the handshake of hello.go, each datagram has
// a prefix, in little-endian order:
//
//	0        4        6
//	| length | offset | datagram
//
// The offset is the node's port less its base port. A prefix with length 0 is a keepalive.
const (
	prefixBytes = 6
	// smallBytes is the size up to which datagrams share buffers.
	smallBytes = 4 << 10
	// chunkBytes is the size of such a buffer.
	chunkBytes = 8 << 10
	// writeBytes bounds one write, unless a single datagram is larger.
	writeBytes = 1 << 20
)

// tunnelTimeouts are the timeouts of tunnels.
type tunnelTimeouts struct {
	streamTimeouts
	// keepalive is how often a node shows that the connection works. A client that receives nothing
	// for dead closes it.
	keepalive, dead time.Duration
	// reopen is the pause between the end of a tunnel and the next one to the same node.
	reopen time.Duration
	// room is how long a large datagram waits for memory. Those for other ports wait behind it.
	room time.Duration
	// silent is how long a port may leave datagrams unanswered before the client suspects UDP.
	silent time.Duration
	// probe is the first pause before a client that uses a tunnel tries UDP again.
	probe time.Duration
}

var defaultTunnelTimeouts = tunnelTimeouts{
	streamTimeouts: defaultTimeouts, keepalive: time.Second, dead: 3 * time.Second, reopen: 50 * time.Millisecond,
	room: 500 * time.Millisecond, silent: 190 * time.Millisecond, probe: time.Second,
}

// tunnel is one end of a tunnel. Any goroutine may queue datagrams, and never waits for the
// network. One goroutine writes them, and one reads.
type tunnel struct {
	ctx      context.Context // ends with the tunnel
	cancel   context.CancelFunc
	timeouts *tunnelTimeouts
	counters *streamCounters
	hashed   atomic.Bool   // both ends know wire.FlagHashed
	usedAt   atomic.Int64  // when the last datagram began to arrive, in nanoseconds
	queued   chan struct{} // has room for one signal to the writer
	// bytes is the capacity of chunks. It is also a part of each of sums.
	bytes atomic.Int64
	sums  []*atomic.Int64

	mu sync.Mutex
	// chunks are datagrams with their prefixes. Nothing may be appended to the first sealed ones.
	chunks [][]byte
	sealed int
}

func newTunnel(ctx context.Context, timeouts *tunnelTimeouts, counters *streamCounters) *tunnel {
	t := &tunnel{timeouts: timeouts, counters: counters, queued: make(chan struct{}, 1)}
	t.ctx, t.cancel = context.WithCancel(ctx)
	t.usedAt.Store(time.Now().UnixNano())
	return t
}

// send queues a copy of a datagram, or drops it.
func (t *tunnel) send(offset uint16, data []byte) {
	if !t.enqueue(offset, data) {
		t.counters.sendDrops.Add(1)
		return
	}
	t.counters.sent.Add(1)
	t.counters.sentBytes.Add(uint64(len(data)))
}

// enqueue fails if the tunnel has ended or is full. It also fails for a large datagram that is in
// the queue already, so that repeated requests add no load.
func (t *tunnel) enqueue(offset uint16, data []byte) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, large := prefixBytes+len(data), len(data) > chunkBytes
	same := func(chunk []byte) bool { return wire.SameContent(chunk[prefixBytes:], data) }
	if t.ctx.Err() != nil || int(t.bytes.Load())+n > maxPeerBytes || large && slices.ContainsFunc(t.chunks, same) {
		return false
	}
	last := len(t.chunks) - 1
	if last < t.sealed || len(t.chunks[last])+n > chunkBytes {
		t.chunks = append(t.chunks, wire.GetBuffer(max(n, chunkBytes)))
		last++
		t.count(cap(t.chunks[last]))
	}
	chunk := binary.LittleEndian.AppendUint32(t.chunks[last], uint32(len(data)))
	t.chunks[last] = append(binary.LittleEndian.AppendUint16(chunk, offset), data...)
	select {
	case t.queued <- struct{}{}:
	default:
	}
	return true
}

func (t *tunnel) count(bytes int) {
	t.bytes.Add(int64(bytes))
	for _, sum := range t.sums {
		sum.Add(int64(bytes))
	}
}

// next frees the chunks of the last write, and appends those of the next one to batch.
func (t *tunnel) next(batch [][]byte) [][]byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free(t.sealed)
	for size := 0; t.sealed < len(t.chunks) && size < writeBytes; t.sealed++ {
		size += len(t.chunks[t.sealed])
	}
	return append(batch, t.chunks[:t.sealed]...)
}

// free removes the first n chunks. It is called with mu held, and while nothing is written.
func (t *tunnel) free(n int) {
	for _, chunk := range t.chunks[:n] {
		t.count(-cap(chunk))
		wire.PutBuffer(chunk)
	}
	t.chunks, t.sealed = slices.Delete(t.chunks, 0, n), 0
}

// end drops what was not written. The protocols repeat it.
func (t *tunnel) end() {
	t.cancel()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free(len(t.chunks))
}

// write writes the queue until the tunnel ends, and a keepalive for each tick.
func (t *tunnel) write(conn net.Conn, ticks <-chan time.Time) {
	defer t.cancel()
	var batch, rest net.Buffers
	for {
		select {
		case <-t.queued:
		case <-ticks:
			t.enqueue(0, nil)
		case <-t.ctx.Done():
			return
		}
		for batch = t.next(batch[:0]); len(batch) > 0; batch = t.next(batch[:0]) {
			_ = conn.SetWriteDeadline(time.Now().Add(t.timeouts.frame)) // fails only where the write does
			rest = batch
			if _, err := rest.WriteTo(conn); err != nil {
				t.counters.countEnd(timeoutError(err))
				return
			}
		}
	}
}

// tunnelReader reads the datagrams of a tunnel.
type tunnelReader struct {
	*tunnel
	conn net.Conn
	in   *bufio.Reader
	// patience is how long nothing may arrive.
	patience time.Duration
	// route returns where a datagram goes, or nil, and the address that it seems to come from.
	route func(offset uint16, kind wire.Kind) (*arrivals, wire.Addr)
}

// run carries datagrams until the connection fails or is closed, and returns the reason.
func (r *tunnelReader) run(keepalives <-chan time.Time) (err error) {
	var writer sync.WaitGroup
	writer.Go(func() { r.write(r.conn, keepalives) })
	defer writer.Wait()
	defer r.cancel()
	r.in = bufio.NewReaderSize(readerOf(r.conn), chunkBytes)
	for err == nil {
		err = r.receive()
	}
	return err
}

// peek waits for the next n bytes.
func (r *tunnelReader) peek(n int, patience time.Duration) ([]byte, error) {
	if r.in.Buffered() < n {
		now := time.Now()
		r.usedAt.Store(now.UnixNano())
		_ = r.conn.SetReadDeadline(now.Add(patience)) // fails only where the read does
	}
	return r.in.Peek(n)
}

// receive reads one datagram.
func (r *tunnelReader) receive() error {
	prefix, err := r.peek(prefixBytes, r.patience)
	if err != nil {
		return err
	}
	length, offset := binary.LittleEndian.Uint32(prefix), binary.LittleEndian.Uint16(prefix[4:])
	if length > MaxStreamed {
		return errLength
	}
	size := int(length)
	if err := r.skip(prefixBytes); err != nil || size == 0 {
		return err
	}
	head, err := r.peek(min(size, smallBytes), r.timeouts.step)
	if err != nil {
		return timeoutError(err)
	}
	r.counters.received.Add(1)
	switch to, from := r.route(offset, wire.KindOf(head)); {
	case to != nil && size > smallBytes && to.large != nil:
		return r.receiveLarge(to.large, &reception{from: from, client: wire.IsTunneled(from), size: size})
	case to == nil || size > smallBytes || !to.push(from, head):
		r.counters.recvDrops.Add(1)
	}
	return r.skip(size)
}

func (r *tunnelReader) skip(n int) error {
	if r.in.Buffered() < n {
		_ = r.conn.SetReadDeadline(time.Now().Add(r.timeouts.frame)) // fails only where the read does
	}
	_, err := r.in.Discard(n)
	return timeoutError(err)
}

// receiveLarge reads a datagram within the limits that streams have on memory and time. It drops
// the datagram if there is no room, so that a replica that stands still does not stop the others.
func (r *tunnelReader) receiveLarge(to *inbox, d *reception) error {
	limit := time.Now().Add(r.timeouts.frame)
	for len(d.data) < d.size {
		have := len(d.data)
		if have == cap(d.data) && !to.grow(r.ctx, d, time.Now().Add(r.timeouts.room)) {
			to.drop(d)
			r.counters.recvDrops.Add(1)
			return r.skip(d.size - have)
		}
		deadline := earlier(limit, time.Now().Add(r.timeouts.step))
		if d.finishing { // other datagrams wait for this one
			limit = deadline
		}
		_ = r.conn.SetReadDeadline(deadline) // fails only where the read does
		d.data = d.data[:min(have+stepBytes, cap(d.data))]
		if _, err := io.ReadFull(r.in, d.data[have:]); err != nil {
			to.drop(d)
			return timeoutError(err)
		}
	}
	to.push(d)
	return nil
}

// arrivals holds datagrams from tunnels until the owner of a Conn takes them. Small ones wait as in
// the buffer of a socket.
type arrivals struct {
	wake  func()
	large *inbox       // nil if large datagrams are dropped
	some  atomic.Int32 // the length of small

	mu    sync.Mutex
	small queue
}

// push adds a copy of a small datagram, if there is room.
func (a *arrivals) push(from wire.Addr, data []byte) bool {
	defer a.wake()
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.small.push(from, data) {
		return false
	}
	a.some.Add(1)
	return true
}

// pop returns small datagrams. They are valid until the next call.
func (a *arrivals) pop(into []Datagram) int {
	if a.some.Load() == 0 {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	n := a.small.pop(into)
	a.some.Add(int32(-n))
	return n
}
