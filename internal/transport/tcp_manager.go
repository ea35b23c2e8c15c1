package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

// tcpTimeouts has the timeouts of connections. Package times explains each under the same name.
type tcpTimeouts struct {
	dial, hello, step, frame, idle time.Duration
	// These are for streams.
	direct, redial, resend, window, stuck, check time.Duration
	// These are for tunnels.
	keepalive, dead, reopen, room, silent, probe time.Duration
}

var defaultTimeouts = tcpTimeouts{
	dial: times.Dial, hello: times.Hello, step: times.Step, frame: times.Frame, idle: times.Idle,
	direct: times.Direct, redial: times.Redial, resend: times.Resend, window: times.Window, stuck: times.Stuck, check: times.Check,
	keepalive: times.Keepalive, dead: times.Dead, reopen: times.Reopen, room: times.Room, silent: times.Silent, probe: times.Probe,
}

// connClass tells who opened a connection. Each class has its own limit, so that unauthenticated
// peers cannot displace clients, and clients cannot displace nodes.
type connClass uint8

const (
	unauthenticated connClass = iota // not authenticated yet
	fromClient                       // opened by a client
	fromNode                         // opened by another node; this node only reads from it
	dialed                           // opened by this side; a node only writes to it
	connClasses
)

// connLimits limits the open connections of each class, and so does connBudget. At a limit, the
// host with the most connections loses the one that was idle for longest.
type connLimits [connClasses]int

// manager has the TCP connections of one format, and the peers that they lead to: the streams of a
// socket, or the tunnels of a node or of a client. It accepts, opens, limits and closes them.
type manager struct {
	format format
	keys   func() wire.Keys
	// These are for users, see users.go. secrets returns a node's keys, or login at a client.
	secrets func() *seal.Keys
	login   atomic.Pointer[seal.Keys]
	users   atomic.Pointer[func(wire.CredentialID) ([32]byte, bool)]

	features wire.View // that this end offers
	timeouts tcpTimeouts
	listener *net.TCPListener // nil at a client
	budget   *connBudget
	counters streamCounters
	ctx      context.Context // ends, with mu held, when the manager is closed
	cancel   context.CancelFunc
	wg       sync.WaitGroup

	mu     sync.RWMutex // may be held when a sendQueue is locked
	limits connLimits
	open   [connClasses]map[*tcpConn]struct{}
	peers  map[wire.Addr]*peer
	usage  map[group]*usage
}

func newManager(f format, limits connLimits, keys func() wire.Keys, timeouts tcpTimeouts) *manager {
	m := &manager{
		format: f, limits: limits, keys: keys, features: ownFeatures(), timeouts: timeouts,
		peers: map[wire.Addr]*peer{}, usage: map[group]*usage{}, budget: processBudget(),
	}
	m.secrets = m.login.Load
	for class := range m.open {
		m.open[class] = map[*tcpConn]struct{}{}
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

func listenTCP(addr wire.Addr) (*net.TCPListener, error) {
	network := "tcp6"
	if addr.Addr().Unmap().Is4() {
		network = "tcp4"
	}
	return net.ListenTCP(network, net.TCPAddrFromAddrPort(addr))
}

// listen accepts connections until the manager is closed. Each one gets a goroutine for serve.
func (m *manager) listen(l *net.TCPListener, serve func(*tcpConn)) {
	m.listener = l
	m.budget.ports.Add(1)
	m.wg.Go(func() {
		for {
			conn, err := l.AcceptTCP()
			switch {
			case err == nil:
				m.admit(conn, serve)
			case m.ctx.Err() != nil || errors.Is(err, net.ErrClosed):
				return
			default:
				await[struct{}](m.ctx, nil, times.AcceptPause)
			}
		}
	})
}

// admit takes a connection whose opener is not authenticated yet.
func (m *manager) admit(conn net.Conn, serve func(*tcpConn)) {
	m.counters.accepted.Add(1)
	remote, ok := conn.RemoteAddr().(*net.TCPAddr)
	if !ok { // the connection is closed already
		_ = conn.Close()
		return
	}
	c := m.newConn(conn, unauthenticated, netip.AddrPortFrom(wire.HostOf(remote.AddrPort()), uint16(remote.Port)))
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.register(c) {
		m.wg.Go(func() { serve(c) })
	}
}

// connect opens a connection and does the handshake.
func (m *manager) connect(d *net.Dialer, to wire.Addr, kind wire.Kind, who *identity) (*tcpConn, error) {
	d.Timeout = max(d.Timeout, m.timeouts.dial)
	conn, err := d.DialContext(m.ctx, "tcp", to.String())
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(m.ctx, func() { _ = conn.Close() })()
	c := m.newConn(conn, dialed, to)
	if err := c.hello(kind, who); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("connect to %v: %w", to, err)
	}
	return c, nil
}

// connected takes the result of connect, and reports whether the peer now has that connection. It
// is called with mu held, as are the next five methods.
func (m *manager) connected(p *peer, c *tcpConn, err error) bool {
	if err != nil {
		m.counters.dialErrors.Add(1)
		return false
	}
	if !m.register(c) {
		return false
	}
	m.counters.dialed.Add(1)
	p.conn = c
	return true
}

// register adds an open connection, unless the manager is closed. If its class is full, it takes
// the place of another one.
func (m *manager) register(c *tcpConn) bool {
	if m.ctx.Err() != nil {
		_ = c.conn.Close()
		return false
	}
	if open := m.open[c.class]; len(open) >= m.limits[c.class] || m.budget.full(c.class, len(open)) {
		m.evict(leastNeeded(open))
	}
	m.open[c.class][c] = struct{}{}
	if c.class == fromClient {
		m.budget.clients.Add(1)
	}
	return true
}

// promote moves an authenticated connection to its class, unless it has been closed.
func (m *manager) promote(c *tcpConn, class connClass, from wire.Addr) bool {
	if _, open := m.open[c.class][c]; !open {
		return false
	}
	delete(m.open[c.class], c)
	c.class, c.addr = class, from
	return m.register(c)
}

func (m *manager) evict(c *tcpConn) {
	m.counters.evicted.Add(1)
	m.unregister(c)
}

// unregister closes a connection and removes it. Further calls have no effect.
func (m *manager) unregister(c *tcpConn) {
	_ = c.conn.Close() // data that was not sent is lost, and the protocols retransmit it
	if _, open := m.open[c.class][c]; open && c.class == fromClient {
		m.budget.clients.Add(-1)
	}
	delete(m.open[c.class], c)
	if p := m.peers[c.addr]; p != nil && p.conn == c {
		p.conn = nil
		m.removeIfUnused(p)
	}
}

// hashed reports whether both ends of the connection to an address know [wire.FlagHashed].
func (m *manager) hashed(to wire.Addr) bool {
	p := m.peers[to]
	return p != nil && p.conn != nil && p.conn.features&featureHashed != 0
}

// leastNeeded returns the connection that was idle for longest, of the host that has the most.
// Among many it looks at a random sample, because the loops of replicas wait for mu meanwhile.
func leastNeeded(open map[*tcpConn]struct{}) (found *tcpConn) {
	const sampleSize = 256
	hosts, sample := map[wire.Host]int{}, make([]*tcpConn, 0, sampleSize)
	for c := range open {
		hosts[wire.HostOf(c.addr)]++
		if sample = append(sample, c); len(sample) == sampleSize {
			break
		}
	}
	most, oldest := 0, int64(0)
	for _, c := range sample {
		if n, at := hosts[wire.HostOf(c.addr)], c.usedAt.Load(); n > most || n == most && at < oldest {
			found, most, oldest = c, n, at
		}
	}
	return found
}

// drop closes a connection. That waits for its reader and its writer, so it does not hold mu yet,
// which the loops of replicas need.
func (m *manager) drop(c *tcpConn) {
	_ = c.conn.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unregister(c)
}

// shut closes the listener and all connections. Their goroutines then end, see wg.
func (m *manager) shut() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.listener != nil && m.ctx.Err() == nil {
		_ = m.listener.Close()
		m.budget.ports.Add(-1)
	}
	m.cancel()
	for _, open := range m.open {
		for c := range open {
			m.unregister(c)
		}
	}
}
