package transport

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/paxos/wire"
)

const (
	// maxTunnels bounds the tunnels of a node, and maxHandshakes the connections that are not
	// authenticated yet. At either limit, the host with the most loses the one that was idle for
	// longest.
	maxTunnels    = 4096
	maxHandshakes = 128
	// reservedBytes may be queued for each tunnel, whatever is queued for the others. So clients
	// that do not read cannot keep small answers from other clients.
	reservedBytes = 3 * chunkBytes
)

// Gateway is a node's end of the tunnels of its clients. It passes their datagrams to the Conns of
// this node, and to nobody else.
type Gateway struct {
	listener *net.TCPListener
	base     uint16
	greeter  greeter
	timeouts tunnelTimeouts
	counters streamCounters
	queued   atomic.Int64 // bytes, for all tunnels
	ctx      context.Context
	cancel   context.CancelFunc
	wg       sync.WaitGroup

	mu                  sync.RWMutex
	ports               map[uint16]*arrivals // by offset
	handshakes, tunnels tunnelSet
}

// GatewayStats are the counters of a [Gateway].
type GatewayStats struct {
	Open        int    `json:"open" metric:"tunnels_open" help:"Connections of clients that use TCP for everything."`
	QueuedBytes int    `json:"queued_bytes" metric:"tunnel_queued_bytes" help:"Memory of the answers that wait for those clients."`
	Received    uint64 `json:"received" metric:"tunnel_datagrams_total,direction=received" help:"Datagrams from and for those clients."`
	Sent        uint64 `json:"sent" metric:"tunnel_datagrams_total,direction=sent"`
	RecvDrops   uint64 `json:"receive_drops" metric:"tunnel_dropped_total,where=receive" help:"Datagrams of those clients that found no room or no receiver."`
	SendDrops   uint64 `json:"send_drops" metric:"tunnel_dropped_total,where=send"`
	Refused     uint64 `json:"refused" metric:"tunnels_closed_total,reason=refused" help:"Connections at the base port that had a wrong key or protocol, were too slow, or made room for others."`
	Expired     uint64 `json:"expired" metric:"tunnels_closed_total,reason=slow"`
	Evicted     uint64 `json:"evicted" metric:"tunnels_closed_total,reason=evicted"`
}

// ListenGateway accepts tunnels at the base port of a node. The keys are those of the key file.
func ListenGateway(base wire.Addr, keys wire.Keys) (*Gateway, error) {
	return listenGateway(base, keys, defaultTunnelTimeouts)
}

func listenGateway(base wire.Addr, keys wire.Keys, timeouts tunnelTimeouts) (*Gateway, error) {
	l, err := net.ListenTCP("tcp"+family(base.Addr()), net.TCPAddrFromAddrPort(base))
	if err != nil {
		return nil, fmt.Errorf("listen for clients: %w", err)
	}
	g := &Gateway{
		listener: l, base: base.Port(), greeter: greeter{keys, ownFeatures(), timeouts.hello}, timeouts: timeouts,
		ports: map[uint16]*arrivals{}, handshakes: newTunnelSet(maxHandshakes), tunnels: newTunnelSet(maxTunnels),
	}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.wg.Go(func() { acceptAll(g.ctx, l, g.admit) })
	return g, nil
}

// admit takes a new connection.
func (g *Gateway) admit(conn *net.TCPConn) {
	remote, ok := hostOf(conn)
	if !ok {
		_ = conn.Close()
		return
	}
	from, t := wire.Tunneled(remote), newTunnel(g.ctx, &g.timeouts, &g.counters)
	closeWith(t.ctx, conn)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.handshakes.add(from, t)
	g.wg.Go(func() {
		g.counters.countEnd(g.serve(conn, from, t))
		t.end()
		_ = conn.Close()
		g.mu.Lock()
		defer g.mu.Unlock()
		g.handshakes.remove(from, t)
		g.tunnels.remove(from, t)
	})
}

// serve authenticates a client and carries its datagrams. The client needs no invitation: its
// address is that of the connection, and it has answered a challenge that was sent there.
func (g *Gateway) serve(conn net.Conn, from wire.Addr, t *tunnel) error {
	hello, err := g.greeter.challenge(conn)
	if err != nil {
		return err
	}
	if hello.Kind != wire.KindClientHello {
		return errHello
	}
	features, err := g.greeter.welcome(conn, &hello)
	if err != nil {
		return err
	}
	t.hashed.Store(features&featureHashed != 0)
	g.mu.Lock()
	g.handshakes.remove(from, t)
	t.sums = []*atomic.Int64{&g.queued, &g.tunnels.add(from, t).queued}
	g.mu.Unlock()

	keepalives := time.NewTicker(g.timeouts.keepalive)
	defer keepalives.Stop()
	r := tunnelReader{tunnel: t, conn: conn, patience: 2 * g.timeouts.idle}
	r.route = func(offset uint16, kind wire.Kind) (*arrivals, wire.Addr) {
		if !kind.FromClient() || kind == wire.KindPropose {
			return nil, from
		}
		g.mu.RLock()
		defer g.mu.RUnlock()
		return g.ports[offset], from
	}
	return r.run(keepalives.C)
}

// find returns the tunnel of a client, or nil, and the bytes that are queued for it, for its host,
// and for all clients.
func (g *Gateway) find(client wire.Addr) (t *tunnel, own, host, all int) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if t = g.tunnels.byAddr[client]; t == nil {
		return nil, 0, 0, 0
	}
	return t, int(t.bytes.Load()), int(g.tunnels.hosts[wire.HostOf(client)].queued.Load()), int(g.queued.Load())
}

// send queues an answer, or drops it.
func (g *Gateway) send(offset uint16, d *Datagram) {
	t, own, host, all := g.find(d.Addr)
	if n := len(d.Data); t == nil || own+n > reservedBytes && (all+n > maxClientBytes || host+n > maxClientBytes/2) {
		g.counters.sendDrops.Add(1)
		return
	}
	t.send(offset, d.Data)
}

// Stats returns the counters.
func (g *Gateway) Stats() GatewayStats {
	g.mu.RLock()
	defer g.mu.RUnlock()
	c := &g.counters
	return GatewayStats{
		Open: len(g.tunnels.byAddr), QueuedBytes: int(g.queued.Load()), Received: c.received.Load(), Sent: c.sent.Load(),
		RecvDrops: c.recvDrops.Load(), SendDrops: c.sendDrops.Load(),
		Refused: c.refused.Load(), Expired: c.expired.Load(), Evicted: c.evicted.Load(),
	}
}

// Close closes the port and all tunnels, and waits until their goroutines have ended.
func (g *Gateway) Close() {
	g.cancel()
	_ = g.listener.Close()
	g.wg.Wait()
}

// tunnelSet is a bounded set of tunnels. Invariant: hosts has exactly the hosts of byAddr.
type tunnelSet struct {
	limit  int
	byAddr map[wire.Addr]*tunnel
	hosts  map[wire.Host]*hostUsage
}

// hostUsage counts the tunnels of one host, and the bytes that are queued for them.
type hostUsage struct {
	tunnels int
	queued  atomic.Int64
}

func newTunnelSet(limit int) tunnelSet {
	return tunnelSet{limit, map[wire.Addr]*tunnel{}, map[wire.Host]*hostUsage{}}
}

// add adds a tunnel. It ends an earlier one from the same address, or another one to make room.
func (s *tunnelSet) add(from wire.Addr, t *tunnel) *hostUsage {
	if s.byAddr[from] != nil {
		s.evict(from)
	} else if len(s.byAddr) >= s.limit {
		s.evict(s.leastNeeded())
	}
	host := wire.HostOf(from)
	if s.hosts[host] == nil {
		s.hosts[host] = &hostUsage{}
	}
	s.hosts[host].tunnels++
	s.byAddr[from] = t
	return s.hosts[host]
}

// leastNeeded returns the tunnel that was idle for longest, of the host that has the most.
func (s *tunnelSet) leastNeeded() (found wire.Addr) {
	most, oldest := 0, int64(0)
	for from, t := range s.byAddr {
		if n, at := s.hosts[wire.HostOf(from)].tunnels, t.usedAt.Load(); n > most || n == most && at < oldest {
			found, most, oldest = from, n, at
		}
	}
	return found
}

func (s *tunnelSet) evict(from wire.Addr) {
	t := s.byAddr[from]
	t.counters.evicted.Add(1)
	t.cancel()
	s.remove(from, t)
}

// remove removes a tunnel if it is in the set.
func (s *tunnelSet) remove(from wire.Addr, t *tunnel) {
	if s.byAddr[from] != t {
		return
	}
	delete(s.byAddr, from)
	host := wire.HostOf(from)
	if s.hosts[host].tunnels--; s.hosts[host].tunnels == 0 {
		delete(s.hosts, host)
	}
}
