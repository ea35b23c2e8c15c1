package transport

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// format is the length of the prefix that each datagram has on a TCP connection, after the
// handshake of hello.go. The fields are little-endian:
//
//	          0        4        6
//	stream    | length | datagram
//	tunnel    | length | offset | datagram
//
// The offset is a node's port less its base port. In a tunnel, length 0 is a keepalive.
type format int

const (
	streamFormat format = 4
	tunnelFormat format = 6
)

// appendPrefix appends the prefix of a datagram.
func (f format) appendPrefix(b []byte, length int, offset uint16) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(length))
	if f == tunnelFormat {
		b = binary.LittleEndian.AppendUint16(b, offset)
	}
	return b
}

// stepBytes is the number of bytes that must arrive within tcpTimeouts.step.
const stepBytes = 128 << 10

// scaled returns a timeout once for each basicStreamed bytes, so that a larger frame needs no
// faster link.
func scaled(timeout time.Duration, bytes int) time.Duration {
	return timeout * time.Duration(1+(bytes-1)/basicStreamed)
}

// Reasons to close a connection.
var (
	errHello      = errors.New("transport: the peer is not authenticated")
	errLength     = errors.New("transport: frame length out of range")
	errUnexpected = errors.New("transport: data on a connection that is only for sending")
	errCrowded    = errors.New("transport: too many connections")
	errSlow       = errors.New("transport: connection too slow")
	errNoRoom     = errors.New("transport: the owner does not take what has arrived")
	errIdle       = errors.New("transport: connection idle")
)

// tcpConn is one connection, of a stream or a tunnel. One goroutine reads it. Its writer is the one
// that drains the queue of its peer, or the owner of a stream while that queue is empty.
type tcpConn struct {
	m    *manager
	conn net.Conn
	in   *bufio.Reader // nil during the handshake
	// written is how much of the first chunk in the peer's queue the owner has written to this
	// connection.
	written int
	// usedAt is when something was last received on it, or sent on a stream, in nanoseconds.
	usedAt atomic.Int64
	// features are those that both ends have. The handshake sets them.
	features wire.View

	class connClass // guarded by manager.mu
	// addr is the address that the other end's datagrams come from, once that is proved. Before, it
	// has the connection's port.
	addr wire.Addr
	// For a client's own stream: self is the address from which its datagrams seem to come, and
	// seenAt is when the node last confirmed it.
	self   wire.Addr
	seenAt time.Time
}

func (m *manager) newConn(conn net.Conn, class connClass, addr wire.Addr) *tcpConn {
	c := &tcpConn{m: m, conn: conn, class: class, addr: addr}
	c.used()
	return c
}

func (c *tcpConn) used() { c.usedAt.Store(time.Now().UnixNano()) }

// end closes the connection and counts why.
func (c *tcpConn) end(why error) {
	switch {
	case errors.Is(why, errHello), errors.Is(why, errLength), errors.Is(why, errUnexpected):
		c.m.counters.refused.Add(1)
	case errors.Is(why, errSlow), errors.Is(why, errNoRoom):
		c.m.counters.expired.Add(1)
	}
	c.m.drop(c)
}

// read calls receive for one datagram after the other, and ends the connection when that fails.
func (c *tcpConn) read(receive func() error) {
	c.in = bufio.NewReaderSize(readerOf(c.conn), chunkBytes)
	var err error
	for err == nil {
		err = receive()
	}
	c.end(err)
}

// peek waits for the next n bytes.
func (c *tcpConn) peek(n int, patience time.Duration) ([]byte, error) {
	if c.in.Buffered() >= n {
		return c.in.Peek(n)
	}
	_ = c.conn.SetReadDeadline(time.Now().Add(patience)) // fails only where the read does
	b, err := c.in.Peek(n)
	if err == nil {
		c.used()
	}
	return b, err
}

// readPrefix waits for the next datagram. After a timeout it may be called again.
func (c *tcpConn) readPrefix(patience time.Duration) (size int, offset uint16, err error) {
	prefix, err := c.peek(int(c.m.format), patience)
	if err != nil {
		return 0, 0, err
	}
	length := binary.LittleEndian.Uint32(prefix)
	if length > MaxStreamed {
		return 0, 0, errLength
	}
	if c.m.format == tunnelFormat {
		offset = binary.LittleEndian.Uint16(prefix[streamFormat:])
	}
	return int(length), offset, c.skip(len(prefix))
}

// skip discards the next n bytes.
func (c *tcpConn) skip(n int) error {
	if c.in.Buffered() < n {
		_ = c.conn.SetReadDeadline(time.Now().Add(scaled(c.m.timeouts.frame, n))) // fails only where the read does
	}
	_, err := c.in.Discard(n)
	return timeoutError(err)
}

// readInto reads a datagram into an inbox. Its memory grows with the bytes that have arrived, not
// with the announced size. If it gets none within wait, the error is errNoRoom, and len(r.data)
// bytes have been read.
func (c *tcpConn) readInto(to *inbox, r *reception, wait time.Duration) error {
	limit := time.Now().Add(scaled(c.m.timeouts.frame, r.size))
	for have := 0; have < r.size; have = len(r.data) {
		if have == cap(r.data) && !to.grow(c.m.ctx, r, min(wait, time.Until(limit))) {
			to.drop(r)
			return errNoRoom
		}
		// Other datagrams wait for one that is finishing. But a node's large entry keeps its time:
		// it may exceed the budget all alone, and its shard cannot go on without it.
		if r.finishing && (r.client || r.size <= basicStreamed) {
			limit = time.Now().Add(min(scaled(c.m.timeouts.step, r.size), time.Until(limit)))
		}
		deadline := time.Now().Add(min(c.m.timeouts.step, time.Until(limit)))
		_ = c.conn.SetReadDeadline(deadline) // fails only where the read does
		r.data = r.data[:min(have+stepBytes, cap(r.data))]
		if _, err := io.ReadFull(c.in, r.data[have:]); err != nil {
			to.drop(r)
			return timeoutError(err)
		}
		c.used()
	}
	to.push(r)
	return nil
}

// write sends chunks of a queue, without the part that the owner has written. It changes the list.
func (c *tcpConn) write(chunks *net.Buffers) error {
	(*chunks)[0], c.written = (*chunks)[0][c.written:], 0
	bytes := 0
	for _, chunk := range *chunks {
		bytes += len(chunk)
	}
	_ = c.conn.SetWriteDeadline(time.Now().Add(scaled(c.m.timeouts.frame, bytes))) // fails only where the write does
	_, err := chunks.WriteTo(c.conn)
	return timeoutError(err)
}

// timeoutError replaces a timeout by errSlow.
func timeoutError(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errSlow
	}
	return err
}
