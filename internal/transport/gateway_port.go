package transport

import (
	"cmp"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// Attach returns a Conn that replaces conn, a port of this node, and also serves the clients of the
// gateway. Their addresses are [wire.Tunneled]. If conn has streams, large datagrams from tunnels
// share their memory.
func (g *Gateway) Attach(conn Conn) Conn {
	p := &gatewayPort{Conn: conn, gateway: g, offset: conn.Local().Port() - g.base, arrivals: arrivals{wake: conn.Wake}}
	if p.dual, _ = conn.(*dualConn); p.dual != nil {
		p.arrivals.large = p.dual.streams.inbox
	} else {
		p.arrivals.large = newInbox(conn.Wake)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ports[p.offset] = &p.arrivals
	return p
}

// gatewayPort is a Conn that is attached to a gateway.
type gatewayPort struct {
	Conn
	dual     *dualConn // the same, or nil
	gateway  *Gateway
	offset   uint16
	arrivals arrivals
	sending  sync.Mutex // held during Send
	direct   []Datagram // in use during one Send
}

func (p *gatewayPort) Recv(into []Datagram, wait time.Duration) (int, error) {
	room, large := into, p.arrivals.large
	if p.arrivals.some.Load() > 0 || p.dual == nil && large.some.Load() > 0 { // neither the socket nor the tunnels may starve
		room, wait = into[:len(into)/2], 0
	}
	n, err := p.Conn.Recv(room, wait)
	if err != nil {
		return 0, err
	}
	if p.dual == nil { // otherwise the Conn has returned them
		large.release()
		n += large.pop(into[n : (n+len(into)+1)/2])
	}
	return n + p.arrivals.pop(into[n:]), nil
}

func (p *gatewayPort) Send(batch []Datagram) (err error) {
	p.sending.Lock()
	defer p.sending.Unlock()
	p.direct = p.direct[:0]
	for i := range batch {
		switch d := &batch[i]; {
		case !wire.IsTunneled(d.Addr):
			p.direct = append(p.direct, *d)
		case len(d.Data) > MaxStreamed:
			err = ErrTooLarge
		default:
			p.gateway.send(p.offset, d)
		}
	}
	defer clear(p.direct)
	return cmp.Or(p.Conn.Send(p.direct), err)
}

// HasRoom is like [dualConn.HasRoom].
func (p *gatewayPort) HasRoom(to wire.Addr, bytes int) bool {
	if !wire.IsTunneled(to) {
		return p.dual == nil || p.dual.HasRoom(to, bytes)
	}
	c := p.gateway.find(to)
	if c == nil {
		return bytes <= maxAnswers/2
	}
	// Small answers can fill the share of a host. Other hosts must still get large ones.
	return c.own.bytes() <= maxPeerAnswers && c.host.bytes()+bytes <= maxAnswers/2 && c.all.bytes()+bytes <= maxClientBytes
}

// PathTo implements [PathFinder].
func (p *gatewayPort) PathTo(node wire.Addr, bytes int) Path {
	if paths, ok := p.Conn.(PathFinder); ok {
		return paths.PathTo(node, bytes)
	}
	return Path{Bytes: MaxDatagram}
}

// GSOBatches implements [GSOBatchFinder].
func (p *gatewayPort) GSOBatches(to wire.Addr) bool { return p.dual != nil && p.dual.GSOBatches(to) }

func (p *gatewayPort) takesHashed(d Datagram) bool {
	if !wire.IsTunneled(d.Addr) {
		return p.dual != nil && p.dual.takesHashed(d)
	}
	p.gateway.mu.RLock()
	defer p.gateway.mu.RUnlock()
	return p.gateway.hashed(d.Addr)
}

func (p *gatewayPort) Close() error {
	p.gateway.mu.Lock()
	if p.gateway.ports[p.offset] == &p.arrivals {
		delete(p.gateway.ports, p.offset)
	}
	p.gateway.mu.Unlock()
	return p.Conn.Close()
}
