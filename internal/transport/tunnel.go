package transport

import (
	"errors"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// A tunnel is a TCP connection from a client to the base port of a node. It carries the datagrams
// for all ports of that node, and their answers, in tunnelFormat.
const (
	// smallBytes is the size up to which datagrams wait as in the buffer of a socket.
	smallBytes = 4 << 10
	// writeBytes bounds one write, unless a single datagram is larger.
	writeBytes = 1 << 20
)

var maxTunnels = connLimits{unauthenticated: maxHandshakes, fromClient: math.MaxInt, dialed: math.MaxInt}

// newTunnels returns the manager of the tunnels of a node or a client.
func newTunnels(keys wire.Keys, timeouts tcpTimeouts) *manager {
	return newManager(tunnelFormat, maxTunnels, func() wire.Keys { return keys }, timeouts)
}

// sendThrough queues a copy of a datagram for a tunnel, or drops it.
func (m *manager) sendThrough(p *peer, offset uint16, data []byte) {
	if p.push(offset, data) {
		m.counters.countSent(len(data))
	} else {
		m.counters.sendDrops.Add(1)
	}
}

// route returns where a datagram of a tunnel goes, or nil, and the address that it seems to come
// from.
type route func(offset uint16, kind wire.Kind, size int) (*arrivals, wire.Addr)

// tunnel carries datagrams in both directions, until the connection fails, is closed, or is silent
// for longer than patience.
func (c *tcpConn) tunnel(p *peer, keepalives <-chan time.Time, patience time.Duration, route route) {
	c.m.wg.Go(func() {
		p.drain(writeBytes, keepalives, func(chunks *net.Buffers) {
			n := len(*chunks)
			if err := c.write(chunks); err != nil {
				c.end(err)
			}
			p.free(n)
		})
	})
	c.read(func() error { return c.receiveTunneled(patience, route) })
}

// receiveTunneled reads one datagram. It drops the datagram if there is no room, so that a replica
// that stands still does not stop the others.
func (c *tcpConn) receiveTunneled(patience time.Duration, route route) error {
	size, offset, err := c.readPrefix(patience)
	if err != nil || size == 0 {
		return err
	}
	head, err := c.peek(min(size, smallBytes), c.m.timeouts.step)
	if err != nil {
		return timeoutError(err)
	}
	c.m.counters.received.Add(1)
	switch to, from := route(offset, wire.KindOf(head), size); {
	case to == nil:
	case size <= smallBytes:
		if to.push(from, head) {
			return c.skip(size)
		}
	default:
		r := reception{from: from, client: wire.IsTunneled(from), size: size}
		if err := c.readInto(to.large, &r, c.m.timeouts.room); !errors.Is(err, errNoRoom) {
			return err
		}
		size -= len(r.data)
	}
	c.m.counters.recvDrops.Add(1)
	return c.skip(size)
}

// arrivals holds datagrams from tunnels until the owner of a Conn takes them. Small ones wait as in
// the buffer of a socket.
type arrivals struct {
	wake  func()
	large *inbox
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

// waiting reports whether a datagram of any size waits.
func (a *arrivals) waiting() bool { return a.some.Load() > 0 || a.large.some.Load() > 0 }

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
