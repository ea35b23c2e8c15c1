package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/paxos/wire"
)

// When both ends of a connection are authenticated, see hello.go, frames follow: four bytes of
// length, little-endian, and as many bytes.
const (
	lengthBytes = 4
	// stepBytes is the number of bytes that must arrive within streamPatience.step.
	stepBytes = 128 << 10
)

// Reasons to close a connection.
var (
	errHello      = errors.New("transport: the peer is not authenticated")
	errLength     = errors.New("transport: frame length out of range")
	errUnexpected = errors.New("transport: data on a connection that is only for sending")
	errCrowded    = errors.New("transport: too many connections")
	errSlow       = errors.New("transport: connection too slow")
	errIdle       = errors.New("transport: connection idle")
)

// streamClass tells who opened a connection. Each class has its own limit, so that unauthenticated
// peers cannot displace clients, and clients cannot displace nodes.
type streamClass uint8

const (
	unauthenticated streamClass = iota // not authenticated yet
	fromClient                         // opened by a client
	fromNode                           // opened by another node; this node only reads from it
	dialed                             // opened by this side; a node only writes to it
	streamClasses
)

// stream is one connection. Its reader is the goroutine that serves it; its writer is the one that
// drains the queue of its peer, or the owner while there is none.
type stream struct {
	s    *streams
	conn net.Conn
	// reader reads conn. next has the bytes of the next frame's length that were read already.
	reader    io.Reader
	next      [lengthBytes]byte
	nextBytes int
	// written is how much of the first frame in the peer's queue, with its length, the owner has
	// written to this connection.
	written int
	// usedAt is when something was last sent or received on it, in nanoseconds.
	usedAt atomic.Int64

	// features are those that both ends have. The handshake sets them.
	features wire.View

	class streamClass // guarded by streams.mu
	// addr is the address that the other end's datagrams come from, once that is proved. For a
	// stranger it has the connection's port.
	addr wire.Addr
	// For a client's own connection: self is the address from which its datagrams seem to come, and
	// seenAt is when the server last confirmed it.
	self   wire.Addr
	seenAt time.Time
}

func newStream(s *streams, conn net.Conn, class streamClass, addr wire.Addr) *stream {
	c := &stream{s: s, conn: conn, reader: readerOf(conn), class: class, addr: addr}
	c.used()
	return c
}

func (c *stream) used() { c.usedAt.Store(time.Now().UnixNano()) }

// serveUnauthenticated performs the server's part of the handshake, and then reads from the
// connection.
func (c *stream) serveUnauthenticated() {
	client, err := c.serverHandshake()
	if err != nil {
		c.end(err)
		return
	}
	c.serve(client, false)
}

// serve reads until the connection ends.
func (c *stream) serve(fromClient, writeOnly bool) {
	for {
		r := reception{from: c.addr, client: fromClient}
		if err := c.receive(&r, writeOnly); err != nil {
			c.end(err)
			return
		}
		c.used()
		c.s.inbox.push(&r)
	}
}

// end closes the connection and counts why.
func (c *stream) end(why error) {
	c.s.counters.countEnd(why)
	c.s.drop(c)
}

// countEnd counts why a connection has ended.
func (c *streamCounters) countEnd(why error) {
	switch {
	case errors.Is(why, errHello), errors.Is(why, errLength), errors.Is(why, errUnexpected):
		c.refused.Add(1)
	case errors.Is(why, errSlow):
		c.expired.Add(1)
	}
}

// receive reads one frame.
func (c *stream) receive(r *reception, writeOnly bool) (err error) {
	if r.size, err = c.length(); err != nil {
		return err
	}
	if writeOnly {
		return errUnexpected
	}
	if err = c.body(r); err != nil {
		c.s.inbox.drop(r)
	}
	return err
}

// length waits for a frame, as long as the connection is used in either direction.
func (c *stream) length() (int, error) {
	idle := c.s.timeouts.idle
	if c.class != dialed {
		idle *= 2
	}
	for c.nextBytes < lengthBytes {
		_ = c.conn.SetReadDeadline(time.Now().Add(idle)) // fails only where the read does
		read, err := io.ReadFull(c.reader, c.next[c.nextBytes:])
		c.nextBytes += read
		switch {
		case err == nil:
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return 0, err
		case c.nextBytes > 0:
			return 0, errSlow
		case time.Since(time.Unix(0, c.usedAt.Load())) >= idle:
			return 0, errIdle
		}
	}
	c.nextBytes = 0
	n := binary.LittleEndian.Uint32(c.next[:])
	if n == 0 || n > MaxStreamed {
		return 0, fmt.Errorf("%w: %d", errLength, n)
	}
	return int(n), nil
}

// body reads a frame. Its memory grows with the bytes that have arrived, not with the announced
// size.
func (c *stream) body(r *reception) error {
	limit := time.Now().Add(c.s.timeouts.frame)
	for len(r.data) < r.size {
		if len(r.data) == cap(r.data) {
			hurry := r.finishing
			if !c.s.inbox.grow(c.s.ctx, r, limit) {
				return errSlow // in fact this side is slow: the owner does not take what has arrived
			}
			if r.finishing && !hurry { // other frames wait for this one
				limit = earlier(limit, time.Now().Add(c.s.timeouts.step))
			}
		}
		_ = c.conn.SetReadDeadline(earlier(limit, time.Now().Add(c.s.timeouts.step))) // fails only where the read does
		end := min(len(r.data)+stepBytes, cap(r.data))
		into := r.buffer[len(r.data):end]
		want := len(into)
		if end == r.size {
			into = into[:want+lengthBytes] // saves a system call if another frame follows
		}
		n, err := io.ReadAtLeast(c.reader, into, want)
		if err != nil {
			return timeoutError(err)
		}
		c.nextBytes = copy(c.next[:], into[want:n])
		r.data = r.data[:end]
		c.used()
	}
	return nil
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// timeoutError replaces a timeout by errSlow.
func timeoutError(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errSlow
	}
	return err
}

// write sends one frame, or the rest of it.
func (c *stream) write(data []byte) error {
	var length [lengthBytes]byte
	binary.LittleEndian.PutUint32(length[:], uint32(len(data)))
	c.used()
	_ = c.conn.SetWriteDeadline(time.Now().Add(c.s.timeouts.frame)) // fails only where the write does
	both := net.Buffers{length[min(c.written, lengthBytes):], data[max(c.written-lengthBytes, 0):]}
	c.written = 0
	_, err := both.WriteTo(c.conn)
	c.used()
	return err
}

// hostOf returns the address of the other end of a connection.
func hostOf(conn net.Conn) (wire.Addr, bool) {
	remote, ok := conn.RemoteAddr().(*net.TCPAddr)
	if !ok { // the connection is closed already
		return wire.Addr{}, false
	}
	addr := remote.AddrPort()
	return netip.AddrPortFrom(addr.Addr().Unmap().WithZone(""), addr.Port()), true
}
