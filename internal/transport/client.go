package transport

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// ClientConn is a Conn for a client that can use tunnels: one TCP connection to the [Gateway] of
// each node. It opens a tunnel when it has something to send, and again after a failure.
type ClientConn struct {
	*manager
	udp      *dualConn // nil if everything goes through tunnels
	arrivals arrivals
	woken    chan struct{} // has room for one signal; it is used if udp is nil
	direct   []Datagram    // in use during one Send
	fallen   atomic.Int32  // the number of nodes with fallback set
	nextRecv nextRecv
	clock    clock

	// The other fields are guarded by mu.
	ports   map[wire.Addr]*remotePort
	heard   bool  // something has arrived by UDP
	failure error // why the latest tunnel could not be opened, or nil
}

// remoteNode is what a client knows about a node.
type remoteNode struct {
	base   wire.Addr
	tunnel *peer         // nil if there is none
	opened chan struct{} // closed when the handshake of tunnel is complete
	// fallback means that the replicas of the node get datagrams through the tunnel, because one of
	// them does not answer by UDP. It is only set while probing is.
	fallback bool
	probing  bool // a goroutine finds out whether UDP works
}

// remotePort is a port of a node.
type remotePort struct {
	node *remoteNode
	addr wire.Addr
	// unanswered is when the first datagram was sent after the last one arrived by UDP, or zero.
	unanswered time.Time
}

// OpenTCP returns a Conn that uses only tunnels. The keys come from the key file.
func OpenTCP(keys wire.Keys) *ClientConn { return newClientConn(nil, keys, defaultTimeouts) }

// OpenAuto returns a Conn like [Open] does, which uses a tunnel to a node for as long as the node
// does not answer by UDP. If the system gives it no UDP socket, it uses only tunnels.
func OpenAuto(addr wire.Addr, o Options, keys wire.Keys) *ClientConn {
	udp, err := ListenUDP(addr, o)
	if err != nil {
		return OpenTCP(keys)
	}
	return newClientConn(newDual(udp, nil, o, defaultTimeouts), keys, defaultTimeouts)
}

func newClientConn(udp *dualConn, keys wire.Keys, timeouts tcpTimeouts) *ClientConn {
	c := &ClientConn{manager: newTunnels(keys, timeouts), udp: udp, woken: make(chan struct{}, 1), ports: map[wire.Addr]*remotePort{}, clock: newClock()}
	c.arrivals.wake, c.arrivals.large = c.Wake, newInbox(c.Wake)
	return c
}

// AddPort says that a port belongs to the node with a base port. Other addresses count as base
// ports. Call it after the first answer of the cluster: if that came through a tunnel, and nothing
// by UDP, the port is reached through a tunnel at once.
func (c *ClientConn) AddPort(base, port wire.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.port(base).node
	if p := c.ports[port]; p == nil || p.node != n {
		c.ports[port] = &remotePort{node: n, addr: port}
	}
	if c.udp != nil && !c.heard {
		c.assumeBlocked(c.ports[port])
	}
}

// KeepPorts forgets all ports but the wanted ones. A replica that has left its node never answers a
// probe again, so that the node would be reached through a tunnel for ever.
func (c *ClientConn) KeepPorts(wanted map[wire.Addr]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for addr, p := range c.ports {
		// A node has one tunnel at most.
		if !wanted[addr] && (addr != p.node.base || p.node.tunnel == nil) {
			delete(c.ports, addr)
		}
	}
}

// port is called with mu held.
func (c *ClientConn) port(addr wire.Addr) *remotePort {
	p := c.ports[addr]
	if p == nil {
		p = &remotePort{node: &remoteNode{base: addr}, addr: addr}
		c.ports[addr] = p
	}
	return p
}

// Tunneled reports whether the replicas of some node are reached through a tunnel.
func (c *ClientConn) Tunneled() bool { return c.udp == nil || c.fallen.Load() > 0 }

// Failure returns why the latest tunnel could not be opened, or nil if it could.
func (c *ClientConn) Failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure
}

// Send implements [Conn].
func (c *ClientConn) Send(batch []Datagram) error {
	err := c.sendTunneled(batch)
	if len(c.direct) > 0 {
		err = cmp.Or(err, c.udp.Send(c.direct))
		clear(c.direct)
		c.direct = c.direct[:0]
	}
	return err
}

// sendTunneled sends the datagrams that go through tunnels, and collects those for UDP in direct.
func (c *ClientConn) sendTunneled(batch []Datagram) (first error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return fmt.Errorf("send: %w", net.ErrClosed)
	}
	now := c.clock.now()
	for i := range batch {
		d := &batch[i]
		p := c.ports[d.Addr]
		if p == nil || len(d.Data) > MaxStreamed { // a known port has a valid address
			if err := sendable(d, d.Addr.Addr().Unmap().Is4(), MaxStreamed); err != nil {
				first = cmp.Or(first, err)
				continue
			}
			p = c.port(d.Addr)
		}
		udp, tcp := c.choose(now, p)
		if udp {
			c.direct = append(c.direct, *d)
		}
		if !tcp {
			continue
		}
		if c.udp != nil {
			c.udp.streams.learnLogin(d) // for probes
		}
		c.sendThrough(c.tunnelTo(p.node), d.Addr.Port()-p.node.base.Port(), d.Data)
	}
	return first
}

// tunnelTo returns the tunnel to a node, and begins to open one if there is none. It is called with
// mu held.
func (c *ClientConn) tunnelTo(n *remoteNode) *peer {
	if n.tunnel == nil {
		p, opened := c.addPeer(n.base, false), make(chan struct{})
		n.tunnel, n.opened = p, opened
		c.wg.Go(func() {
			c.carry(p, opened)
			await[struct{}](c.ctx, nil, c.timeouts.reopen)
			c.mu.Lock()
			defer c.mu.Unlock()
			n.tunnel = nil
		})
	}
	return n.tunnel
}

// carry opens a connection for a tunnel, and carries datagrams until it fails.
func (c *ClientConn) carry(p *peer, opened chan<- struct{}) {
	conn, err := c.connect(&net.Dialer{}, p.addr, wire.KindClientHello, &identity{})
	c.mu.Lock()
	c.failure = err
	ok := c.connected(p, conn, err)
	c.removeIfUnused(p)
	c.mu.Unlock()
	if !ok {
		p.free(allChunks)
		return
	}
	close(opened)
	conn.tunnel(p, nil, c.timeouts.dead, func(offset uint16, _ wire.Kind, _ int) (*arrivals, wire.Addr) {
		return &c.arrivals, netip.AddrPortFrom(p.addr.Addr(), p.addr.Port()+offset)
	})
}

// Recv implements [Conn].
func (c *ClientConn) Recv(into []Datagram, wait time.Duration) (n int, err error) {
	a, room := &c.arrivals, into
	a.large.release()
	if a.waiting() {
		room, wait = into[:len(into)/2], 0
	}
	if done := c.nextRecv.begin(); done != nil {
		defer close(done)
		wait = 0
	}
	if c.udp != nil {
		n, err = c.udp.Recv(room, wait)
		c.answered(into[:n])
	} else {
		err = c.sleep(wait)
	}
	if err != nil {
		return 0, err
	}
	if !a.waiting() {
		return n, nil
	}
	n += a.large.pop(into[n : (n+len(into)+1)/2])
	return n + a.pop(into[n:]), nil
}

// sleep waits for Wake.
func (c *ClientConn) sleep(wait time.Duration) error {
	select {
	case <-c.woken:
	default:
		if wait > 0 {
			await(c.ctx, c.woken, wait)
		}
	}
	if c.ctx.Err() != nil {
		return fmt.Errorf("receive: %w", net.ErrClosed)
	}
	return nil
}

// Wake implements [Conn].
func (c *ClientConn) Wake() {
	if c.udp != nil {
		c.udp.Wake()
	} else {
		signal(c.woken)
	}
}

func (c *ClientConn) takesHashed(d Datagram) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.port(d.Addr).node; c.udp == nil || n.fallback {
		return c.hashed(n.base)
	}
	return c.udp.takesHashed(d)
}

// PacketBytes returns the size of the largest datagram that all probed paths carry whole.
func (c *ClientConn) PacketBytes() int {
	if c.udp == nil {
		return MaxDatagram
	}
	return c.udp.PacketBytes()
}

// GSOBatches implements [GSOBatchFinder].
func (c *ClientConn) GSOBatches(to wire.Addr) bool { return !c.Tunneled() && c.udp.GSOBatches(to) }

// Local returns the address of the UDP socket. It is invalid if there is none.
func (c *ClientConn) Local() wire.Addr {
	if c.udp == nil {
		return wire.Addr{}
	}
	return c.udp.Local()
}

// Stats implements [Conn]. Tunnels count as streams.
func (c *ClientConn) Stats() (s Stats) {
	if c.udp != nil {
		s = c.udp.Stats()
	}
	t := c.counters.stats()
	s.Sent, s.SentBytes, s.SendDrops = s.Sent+t.Sent, s.SentBytes+t.SentBytes, s.SendDrops+t.SendDrops
	s.Received, s.RecvDrops = s.Received+c.counters.received.Load(), s.RecvDrops+c.counters.recvDrops.Load()
	s.Stream.Dialed, s.Stream.DialErrors = s.Stream.Dialed+t.Dialed, s.Stream.DialErrors+t.DialErrors
	return s
}

// Close implements [Conn].
func (c *ClientConn) Close() (err error) {
	c.shut()
	if c.udp != nil {
		err = c.udp.Close()
	}
	c.wg.Wait()
	return err
}
