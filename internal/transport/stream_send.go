package transport

import (
	"fmt"
	"net"

	"github.com/anodekv/anode/internal/wire"
)

// send sends up to sendBatch datagrams for one address. It writes what the connection takes at
// once, which needs no copy and no other goroutine, and queues the rest. Only the owner calls it.
func (s *streams) send(batch []Datagram) error {
	c, written := s.idleStream(batch[0].Addr), 0
	if c != nil {
		written = writeNow(c.conn, batch)
		c.used()
	}
	for ; len(batch) > 0 && written >= int(streamFormat)+len(batch[0].Data); batch = batch[1:] {
		written -= int(streamFormat) + len(batch[0].Data)
		s.counters.countSent(len(batch[0].Data))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return fmt.Errorf("send on a stream of %v: %w", s.local, net.ErrClosed)
	}
	if written > 0 {
		c.written = written
		if !s.enqueue(batch[0]) {
			s.unregister(c) // the next frame would be taken for the rest of this one
		}
		batch = batch[1:]
	}
	for _, d := range batch {
		s.enqueue(d)
	}
	return nil
}

// idleStream returns the connection to an address if the owner may write to it: nothing is queued,
// so no goroutine does. That stays so until the owner queues something.
func (s *streams) idleStream(to wire.Addr) *tcpConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.peers[to]; p != nil && p.own.bytes() == 0 && p.conn != nil && s.checked(p.conn) {
		return p.conn
	}
	return nil
}

// enqueue queues a datagram, or drops and counts it. It is called with mu held.
func (s *streams) enqueue(d Datagram) bool {
	if p := s.peer(d.Addr, !s.isClient() && wire.KindOf(d.Data).ToClient()); p != nil {
		if p.hasRoom(len(d.Data)) && p.push(0, d.Data) {
			return true
		}
		s.removeIfUnused(p)
	}
	s.counters.sendDrops.Add(1)
	return false
}

// wantsAnswer reports whether to make another answer of n bytes for a client. It does so if little
// enough is queued for the client, for its host, and for all clients.
func (s *streams) wantsAnswer(to wire.Addr, n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.peers[to]; p != nil && p.own.bytes() > maxPeerAnswers {
		return false
	}
	all, host := s.usageOf(group{clients: true}).bytes(), s.usageOf(group{true, wire.HostOf(to)}).bytes()
	return (all == 0 || all+n <= maxAnswers) && (host == 0 || host+n <= maxAnswers/2)
}

// peer returns the state of an address. It returns nil if too many nodes are known already, or
// if the Conn is closed. It is called with mu held.
func (s *streams) peer(addr wire.Addr, client bool) *peer {
	if s.ctx.Err() != nil {
		return nil
	}
	if p := s.peers[addr]; p != nil {
		return p
	}
	if !client && s.usageOf(group{}).peers >= maxNodes {
		return nil
	}
	p := s.addPeer(addr, client)
	p.changed = make(chan struct{}, 1)
	s.wg.Go(func() { p.drain(1, nil, func(chunk *net.Buffers) { s.deliver(p, chunk) }) })
	return p
}

// deliver sends the first frame of a queue, in fragments if necessary. If a connection that was
// open before fails, the frame stays for a new one. If that fails, too, the whole queue is dropped.
func (s *streams) deliver(p *peer, chunk *net.Buffers) {
	s.mu.Lock()
	c := p.conn
	s.mu.Unlock()
	fresh := c == nil || !s.usable(p, c)
	if fresh {
		c = s.connection(p, ticketOf((*chunk)[0][streamFormat:]))
	}
	frame, err := (*chunk)[0][streamFormat:], errSlow
	switch {
	case c != nil:
		c.used()
		if err = c.write(chunk); err != nil {
			s.drop(c)
		}
		c.used()
	case !p.client && !s.isClient():
		err = s.sendFragments(p.addr, frame)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		p.free(1)
		s.counters.countSent(len(frame))
	case fresh:
		s.counters.sendDrops.Add(uint64(p.free(allChunks)))
	}
	s.removeIfUnused(p)
}
