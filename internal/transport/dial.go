package transport

import (
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
)

var errNoAnswer = errors.New("transport: no answer by UDP")

// dialState is what a peer knows about the opening of streams. It is guarded by manager.mu.
type dialState struct {
	// changed has room for one signal: there is a connection, or none could be opened.
	changed chan struct{}
	dialing bool      // a goroutine is opening a connection
	failed  bool      // the last one could not be opened
	dialAt  time.Time // when that began, or the earliest time for the next attempt
	blocked bool      // it answers by UDP and not by TCP, and that was reported
}

// connection waits for a connection to a peer, or returns nil if there is none in time. ticket
// is that of the frame that waits.
func (s *streams) connection(p *peer, ticket wire.Ticket) *tcpConn {
	wait, ok := s.startDial(p)
	if !ok {
		return nil
	}
	if p.client { // it is asked to open one
		repeat(s, p.addr, &wire.Frame{Header: wire.Header{Kind: wire.KindInvitation}, Ticket: ticket}, p.changed, s.timeouts.dial)
	} else {
		await(s.ctx, p.changed, wait)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return p.conn
}

// startDial starts to open a connection, unless that is under way. It returns how long the caller
// should wait for it.
func (s *streams) startDial(p *peer) (wait time.Duration, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select { // drop a signal of an earlier connection
	case <-p.changed:
	default:
	}
	switch {
	case p.conn != nil:
		signal(p.changed)
	case p.client, p.dialing:
	case s.ctx.Err() != nil || time.Now().Before(p.dialAt):
		return 0, false
	default:
		p.dialing, p.dialAt = true, time.Now()
		s.wg.Go(func() { s.keepDialing(p) })
	}
	switch {
	case s.isClient():
		return 2 * s.dialPatience(), true // a client cannot use fragments
	case p.failed:
		return 0, true
	}
	return s.timeouts.direct - time.Since(p.dialAt), true
}

// handleInvitation opens a connection to a node that has a large answer for this client and no
// connection to send it on.
func (s *streams) handleInvitation(node wire.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.peer(node, false)
	if p == nil || p.dialing || p.conn != nil && time.Since(p.conn.seenAt) < times.JustOpened {
		return
	}
	p.conn, p.dialing, p.dialAt = nil, true, time.Now() // the old connection is still read
	s.wg.Go(func() { s.keepDialing(p) })
}

// keepDialing opens a connection to a node. If the node answers by UDP but accepts no TCP
// connection, it reports that and tries again until it succeeds.
func (s *streams) keepDialing(p *peer) {
	for failures := 0; ; failures++ {
		c, err := s.dial(p.addr)
		s.dialFailed.Store(err != nil)
		answers := err != nil && !errors.Is(err, errNoAnswer) && (s.isClient() || s.answers(p.addr))
		report, again := s.opened(p, c, err, answers)
		if report && s.blocked != nil {
			s.blocked(p.addr, err)
		}
		if !again {
			return
		}
		if !answers { // the node is down, and must be found soon after its return
			failures = 0
		}
		await[struct{}](s.ctx, nil, s.redialPause(failures))
	}
}

// dialPatience returns the time for each step towards a connection. After a failure, a client waits
// longer. If it or the node is overloaded, each short attempt would only add to the load.
func (s *streams) dialPatience() time.Duration {
	if s.isClient() && s.dialFailed.Load() {
		return 5 * s.timeouts.dial
	}
	return s.timeouts.dial
}

// redialPause returns the pause after a failure that has followed some others. Those of clients
// grow and differ: their handshakes may have failed because there were too many of them.
func (s *streams) redialPause(failures int) time.Duration {
	pause := 4 * s.timeouts.redial
	if s.isClient() {
		pause <<= min(failures, 3)
		pause -= rand.N(pause/2 + 1)
	}
	return pause
}

// opened records a new connection, or the reason why there is none. It returns whether the state of
// the peer has changed, and whether to try again.
func (s *streams) opened(p *peer, c *tcpConn, err error, answers bool) (report, again bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := p.blocked
	p.failed, p.blocked = err != nil, err != nil && (was || answers)
	if p.failed {
		p.dialAt = time.Now().Add(s.timeouts.redial)
	}
	if s.connected(p, c, err) {
		s.wg.Go(func() { s.serve(c) })
	}
	p.dialing = p.blocked && s.ctx.Err() == nil
	signal(p.changed)
	s.removeIfUnused(p)
	return p.blocked != was, p.dialing
}

// dial opens a connection to a node and does the handshake.
func (s *streams) dial(to wire.Addr) (*tcpConn, error) {
	kind, who := wire.KindHello, identity{}
	putAddr(who[:], s.local)
	putAddr(who[addrBytes:], to)
	if s.isClient() {
		var err error
		if who, err = s.ask(to, s.dialPatience()); err != nil {
			return nil, err
		}
		kind = wire.KindClientHello
	}
	d := net.Dialer{Timeout: s.dialPatience()}
	if path := s.paths.PathTo(to, MaxDatagram); path.Narrow {
		limitSegments(&d, path.Bytes)
	}
	if !s.local.Addr().IsUnspecified() { // the other end must see the address that our datagrams come from
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(s.local.Addr(), 0))
	}
	c, err := s.connect(&d, to, kind, &who)
	if err != nil {
		return nil, err
	}
	if !s.isClient() {
		s.setUserTimeout(c.conn)
	}
	c.self, c.seenAt = getAddr(who[:]), time.Now()
	return c, nil
}

// pathChanged closes the connection to a peer whose path has turned out to be narrow. Without ICMP,
// TCP would retransmit its large packets for ever. The next connection sends smaller ones.
func (s *streams) pathChanged(to wire.Addr, now Path) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.peers[to]; now.Narrow && p != nil && p.conn != nil {
		s.unregister(p.conn)
	}
}

// newConnect returns a request for an invitation.
func newConnect() *wire.Frame {
	return &wire.Frame{Header: wire.Header{Kind: wire.KindConnect}, Body: make([]byte, identityBytes)}
}

// ask asks a node for an invitation.
func (s *streams) ask(node wire.Addr, patience time.Duration) (identity, error) {
	a, ok := s.request(node, newConnect(), patience)
	if !ok {
		return identity{}, errNoAnswer
	}
	return a.invitation, nil
}

// usable reports whether to send on a connection. The node sends small answers by UDP to the
// address that the client had when it opened the connection. With NAT that address can change, so
// the client asks for it from time to time. If it has changed, the client opens another connection
// and only reads from this one.
func (s *streams) usable(p *peer, c *tcpConn) bool {
	if s.checked(c) {
		return true
	}
	seen, err := s.ask(c.addr, s.dialPatience())
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && getAddr(seen[:]) == c.self {
		c.seenAt = time.Now()
		return true
	}
	if p.conn == c {
		p.conn = nil
	}
	return false
}

// checked reports whether a connection is usable without asking the node.
func (s *streams) checked(c *tcpConn) bool {
	return !s.isClient() || time.Since(c.seenAt) < s.timeouts.check
}
