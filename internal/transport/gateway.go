package transport

import (
	"fmt"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// reservedBytes may be queued for each tunnel, whatever is queued for the others. So clients that
// do not read cannot keep small answers from other clients.
const reservedBytes = 3 * chunkBytes

// Gateway is a node's end of the tunnels of its clients. It passes their datagrams to the Conns of
// this node, and to nobody else.
type Gateway struct {
	*manager
	base  uint16
	ports map[uint16]*arrivals // by offset; guarded by mu
}

// GatewayStats are the counters of a [Gateway].
type GatewayStats struct {
	Open        int    `json:"open" metric:"tunnels_open" help:"Connections of clients that use TCP for everything."`
	QueuedBytes int    `json:"queued_bytes" metric:"tunnel_queued_bytes" help:"Memory of the answers that wait for clients that use only TCP."`
	Received    uint64 `json:"received" metric:"tunnel_datagrams_total,direction=received" help:"Datagrams from and for clients that use only TCP."`
	Sent        uint64 `json:"sent" metric:"tunnel_datagrams_total,direction=sent"`
	RecvDrops   uint64 `json:"receive_drops" metric:"tunnel_dropped_total,where=receive" help:"Datagrams of clients that use only TCP, dropped because a queue was full or there was no receiver."`
	SendDrops   uint64 `json:"send_drops" metric:"tunnel_dropped_total,where=send"`
	Refused     uint64 `json:"refused" metric:"tunnels_closed_total,reason=refused" help:"Connections at the base port that had a wrong key or protocol, were too slow, or were closed in favour of new connections."`
	Expired     uint64 `json:"expired" metric:"tunnels_closed_total,reason=slow"`
	Evicted     uint64 `json:"evicted" metric:"tunnels_closed_total,reason=evicted"`
}

// ListenGateway accepts tunnels at the base port of a node. The keys come from the key file.
func ListenGateway(base wire.Addr, keys wire.Keys) (*Gateway, error) {
	return listenGateway(base, keys, defaultTimeouts)
}

func listenGateway(base wire.Addr, keys wire.Keys, timeouts tcpTimeouts) (*Gateway, error) {
	l, err := listenTCP(base)
	if err != nil {
		return nil, fmt.Errorf("listen for clients: %w", err)
	}
	g := &Gateway{manager: newTunnels(keys, timeouts), base: base.Port(), ports: map[uint16]*arrivals{}}
	g.listen(l, g.serve)
	return g, nil
}

// serve authenticates a client and carries its datagrams. The client needs no invitation: its
// address is that of the connection, and it has answered a challenge that was sent there.
func (g *Gateway) serve(c *tcpConn) {
	from, _, err := c.challenge(func(hello *wire.Frame, remote wire.Addr) (wire.Addr, connClass) {
		if hello.Kind != wire.KindClientHello {
			return remote, unauthenticated
		}
		return wire.Tunneled(remote), fromClient
	})
	if err != nil {
		c.end(err)
		return
	}
	p := g.enter(c, from)
	if p == nil {
		return
	}
	keepalives := time.NewTicker(g.timeouts.keepalive)
	defer keepalives.Stop()
	c.tunnel(p, keepalives.C, 2*g.timeouts.idle, func(offset uint16, kind wire.Kind, size int) (*arrivals, wire.Addr) {
		if !passes(offset, kind, size) {
			return nil, from
		}
		g.mu.RLock()
		defer g.mu.RUnlock()
		return g.ports[offset], from
	})
}

// passes reports whether a datagram from a tunnel may go to a port. The base port takes nothing
// larger than by UDP. It also takes a command's question for the cluster metadata, and checks its
// key.
func passes(offset uint16, kind wire.Kind, size int) bool {
	request := kind.FromClient() && kind != wire.KindPropose
	if offset == 0 {
		return size <= MaxDatagram && (request || kind == wire.KindBootstrap)
	}
	return request
}

// enter takes an authenticated connection, and ends an earlier one from the same address. It
// returns nil if the connection has been closed.
func (g *Gateway) enter(c *tcpConn, from wire.Addr) *peer {
	g.mu.Lock()
	defer g.mu.Unlock()
	if earlier := g.peers[from]; earlier != nil {
		g.evict(earlier.conn)
	}
	if !g.promote(c, fromClient, from) {
		return nil
	}
	p := g.addPeer(from, true)
	p.conn = c
	return p
}

// find returns a client that has a tunnel, or nil.
func (g *Gateway) find(client wire.Addr) *peer {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.peers[client]
}

// send queues an answer, or drops it.
func (g *Gateway) send(offset uint16, d *Datagram) {
	if p, n := g.find(d.Addr), len(d.Data); p != nil && (p.own.bytes()+n <= reservedBytes || p.hasRoom(n)) {
		g.sendThrough(p, offset, d.Data)
	} else {
		g.counters.sendDrops.Add(1)
	}
}

// Stats returns the counters.
func (g *Gateway) Stats() GatewayStats {
	g.mu.RLock()
	defer g.mu.RUnlock()
	c := &g.counters
	return GatewayStats{
		Open: len(g.peers), QueuedBytes: g.usageOf(group{clients: true}).bytes(), Received: c.received.Load(), Sent: c.sent.Load(),
		RecvDrops: c.recvDrops.Load(), SendDrops: c.sendDrops.Load(),
		Refused: c.refused.Load(), Expired: c.expired.Load(), Evicted: c.evicted.Load(),
	}
}

// Close closes the port and all tunnels, and waits until their goroutines have ended.
func (g *Gateway) Close() {
	g.shut()
	g.wg.Wait()
}
