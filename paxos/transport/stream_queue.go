package transport

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/anodekv/anode/paxos/wire"
)

// peer is an address to which large data is sent, or a client with a connection to this node.
//
// Invariant: bytes is the sum of the queue's lengths, at most maxPeerBytes; busy while a goroutine
// drains it.
type peer struct {
	addr   wire.Addr
	client bool    // it opens the connections, not this node
	conn   *stream // on which to send, or nil
	queue  [][]byte
	bytes  int
	busy   bool
	// changed has room for one signal: there is a connection, or none could be opened.
	changed chan struct{}

	dialing bool      // a goroutine is opening a connection
	failed  bool      // the last one could not be opened
	dialAt  time.Time // when that began, or the earliest time for the next attempt
	blocked bool      // it answers by UDP and not by TCP, and that was reported
}

// largeDatagram is a datagram that may be sent to several peers. source is the caller's data, and
// data a copy of it.
type largeDatagram struct {
	source, data []byte
}

// of reports whether the datagram was made from the same memory.
func (p *largeDatagram) of(d *Datagram) bool {
	return len(p.source) == len(d.Data) && len(d.Data) > 0 && &p.source[0] == &d.Data[0]
}

// connected sets the connection on which to send. The newest one is used, because an older one may
// belong to a process that has ended. It is called with mu held.
func (p *peer) connected(c *stream) {
	p.conn = c
	p.signal()
}

func (p *peer) signal() {
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// send sends up to sendBatch datagrams to an address. It writes what the connection takes at once,
// which needs no copy and no other goroutine, and queues the rest. Only the owner calls it.
func (s *streams) send(to wire.Addr, batch []*largeDatagram) error {
	c, written := s.idleStream(to), 0
	if c != nil {
		written = writeNow(c.conn, batch)
		c.used()
	}
	for ; len(batch) > 0 && written >= lengthBytes+len(batch[0].source); batch = batch[1:] {
		written -= lengthBytes + len(batch[0].source)
		s.counters.sent.Add(1)
		s.counters.sentBytes.Add(uint64(len(batch[0].source)))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return fmt.Errorf("send on a stream of %v: %w", s.local, net.ErrClosed)
	}
	if written > 0 {
		c.written = written
		if !s.enqueue(to, batch[0]) {
			s.unregister(c) // the next frame would be taken for the rest of this one
		}
		batch = batch[1:]
	}
	for _, large := range batch {
		s.enqueue(to, large)
	}
	return nil
}

// idleStream returns the connection to an address if the owner may write to it: no goroutine does,
// and nothing is queued. That stays so until the owner queues something.
func (s *streams) idleStream(to wire.Addr) *stream {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.peers[to]; p != nil && !p.busy && p.conn != nil && p.conn.checked() {
		return p.conn
	}
	return nil
}

// enqueue queues a datagram for an address. The datagram is dropped and counted if there is no
// room. It is also dropped if the same one is already in the queue, so that repeated requests add
// no load. It is called with mu held.
func (s *streams) enqueue(to wire.Addr, large *largeDatagram) bool {
	p := s.peer(to, !s.isClient() && wire.KindOf(large.source).ToClient())
	if p == nil {
		s.counters.sendDrops.Add(1)
		return false
	}
	defer s.removeIfUnused(p)
	if n := len(large.source); p.bytes+n > maxPeerBytes || !s.hasRoom(p, n) || p.holds(large.source) {
		s.counters.sendDrops.Add(1)
		return false
	}
	if large.data == nil {
		large.data = bytes.Clone(large.source)
	}
	p.queue = append(p.queue, large.data)
	p.bytes += len(large.data)
	if !p.busy {
		p.busy = true
		s.wg.Go(func() { s.drain(p) })
	}
	return true
}

// hasRoom reports whether n more bytes may be queued for a peer. Clients and nodes have separate
// limits, and a host with many clients has half of theirs. It is called with mu held.
func (s *streams) hasRoom(p *peer, n int) bool {
	all, host := s.waiting(p.client, p.addr.Addr())
	if p.client {
		return all+n <= maxClientBytes && host+n <= maxClientBytes/2
	}
	return all+n <= maxNodeBytes
}

// wantsAnswer reports whether to make another answer of n bytes for a client. It does so if little
// enough is queued for the client, for its host, and for all clients.
func (s *streams) wantsAnswer(to wire.Addr, n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.peers[to]; p != nil && p.bytes > maxPeerAnswers {
		return false
	}
	all, host := s.waiting(true, to.Addr())
	return (all == 0 || all+n <= maxAnswers) && (host == 0 || host+n <= maxAnswers/2)
}

// waiting returns the bytes that are queued for all clients, or for all nodes, and for those on one
// host. It is called with mu held.
func (s *streams) waiting(clients bool, on netip.Addr) (all, host int) {
	for _, p := range s.peers {
		if p.client == clients {
			all += p.bytes
			if p.addr.Addr() == on {
				host += p.bytes
			}
		}
	}
	return all, host
}

// holds reports whether the queue contains the same datagram.
func (p *peer) holds(data []byte) bool {
	return slices.ContainsFunc(p.queue, func(waits []byte) bool { return wire.SameContent(waits, data) })
}

// peer returns the state of an address, or nil if too many addresses are known already. It is
// called with mu held.
func (s *streams) peer(addr wire.Addr, client bool) *peer {
	if p := s.peers[addr]; p != nil {
		return p
	}
	n, host := 0, 0
	for _, other := range s.peers {
		if other.client == client {
			n++
			if other.addr.Addr() == addr.Addr() {
				host++
			}
		}
	}
	if client && (n >= maxClients || host >= maxClientsPerHost) || !client && n >= maxNodes {
		return nil
	}
	p := &peer{addr: addr, client: client, changed: make(chan struct{}, 1)}
	s.peers[addr] = p
	return p
}

// removeIfUnused removes an address that has no connection, queue or goroutine. It is called with
// mu held.
func (s *streams) removeIfUnused(p *peer) {
	if p.conn == nil && !p.busy && !p.dialing && len(p.queue) == 0 && s.peers[p.addr] == p {
		delete(s.peers, p.addr)
	}
}

// drain sends what is queued for an address until nothing is left.
func (s *streams) drain(p *peer) {
	for {
		data, c := s.front(p)
		if data == nil {
			return
		}
		fresh := c == nil || !c.usable()
		if fresh {
			c = s.connection(p)
		}
		var err error
		switch {
		case c != nil:
			err = c.write(data)
		case p.client || s.isClient():
			err = errSlow
		default:
			err = s.sendFragments(p.addr, data)
		}
		switch {
		case err == nil:
			s.sent(p)
			continue
		case c != nil:
			s.drop(c)
		}
		if fresh { // the old connection may have been broken; try a new one
			s.abandon(p)
		}
	}
}

// front returns the next datagram to send, and the connection for it. If there is nothing to send,
// the draining ends.
func (s *streams) front(p *peer) ([]byte, *stream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(p.queue) == 0 || s.closed {
		p.busy = false
		s.removeIfUnused(p)
		return nil, nil
	}
	return p.queue[0], p.conn
}

// sent takes the front off the queue.
func (s *streams) sent(p *peer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(p.queue[0])
	p.queue[0] = nil
	p.queue = p.queue[1:]
	p.bytes -= n
	s.counters.sent.Add(1)
	s.counters.sentBytes.Add(uint64(n))
}

// abandon drops all that waits for an address that cannot be reached.
func (s *streams) abandon(p *peer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counters.sendDrops.Add(uint64(len(p.queue)))
	p.queue, p.bytes = nil, 0
}
