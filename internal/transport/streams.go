package transport

import (
	"errors"
	"math"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// maxNodes bounds the nodes that have a stream or a queue. Clients need no such number: connBudget
// bounds those with a stream, and maxClientBytes those with a queue.
const maxNodes = 256

var maxStreams = connLimits{unauthenticated: maxHandshakes, fromClient: math.MaxInt, fromNode: maxNodes, dialed: maxNodes}

// streams carries what is too large for datagrams, over connections that are opened when there is
// something to send. A node opens them to other nodes, and only writes to them. A client opens them
// to nodes, and both ends write. Nobody opens one to a client. The owner never has to wait for
// streams. If a queue is empty, the owner itself writes what the connection takes at once.
//
//	owner ─ Send ─► peer's queue ─► drain: connect, write ─►  stream  ─► read ─► inbox ─ Recv ─► owner
//	                (bounded)       (a goroutine for each peer)                  (budget)
type streams struct {
	*manager
	local   wire.Addr
	socket  socket // for requests and answers by UDP
	paths   PathFinder
	blocked func(node wire.Addr, why error)
	inbox   *inbox

	// dialFailed says that the last attempt to connect to any node has failed.
	dialFailed atomic.Bool

	// secret and began are used to make invitations.
	secret [2]uint64
	began  time.Time

	fragments fragments           // used by the owner of the Conn
	requests  map[wire.Op]request // pending requests by UDP; guarded by mu
}

func (s *streams) isClient() bool { return s.listener == nil }

func newStreams(socket socket, paths PathFinder, listener *net.TCPListener, o *Options, p tcpTimeouts) *streams {
	s := &streams{
		manager: newManager(streamFormat, maxStreams, o.Keys, p),
		local:   socket.Local(), socket: socket, paths: paths, blocked: o.Blocked, inbox: newInbox(socket.Wake),
		secret: [2]uint64{drawNumber(), drawNumber()}, began: time.Now(),
		fragments: fragments{size: o.fragmentBytes(), arriving: map[wire.Addr]*assembly{}},
		requests:  map[wire.Op]request{},
	}
	if s.keys == nil {
		s.keys = func() wire.Keys { return wire.Keys{} }
	}
	if o.Secrets != nil {
		s.secrets = o.Secrets
	}
	if listener != nil {
		s.listen(listener, s.serveAccepted)
	}
	return s
}

// serveAccepted authenticates the opener of a connection, and then reads from it.
func (s *streams) serveAccepted(c *tcpConn) {
	from, class, err := c.challenge(s.identify)
	if err == nil {
		err = s.enter(c, class, from)
	}
	if err != nil {
		c.end(err)
		return
	}
	s.serve(c)
}

// enter takes an authenticated connection. Data for a client is sent on its newest one, because an
// older one may belong to a process that has ended.
func (s *streams) enter(c *tcpConn, class connClass, from wire.Addr) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.promote(c, class, from) {
		return net.ErrClosed
	}
	if class == fromClient {
		p := s.peer(from, true)
		if p == nil {
			return errCrowded
		}
		p.conn = c
		signal(p.changed)
	}
	return nil
}

// serve reads frames until the connection ends.
func (s *streams) serve(c *tcpConn) {
	idle := s.timeouts.idle
	if c.class != dialed {
		idle *= 2
	}
	c.read(func() error {
		size, _, err := c.readPrefix(idle)
		switch {
		case err == nil:
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return err
		case c.in.Buffered() > 0:
			return errSlow
		case time.Since(time.Unix(0, c.usedAt.Load())) >= idle:
			return errIdle
		default:
			return nil // this side has sent on it
		}
		switch {
		case size == 0:
			return errLength
		case c.class == dialed && !s.isClient():
			return errUnexpected
		}
		return c.readInto(s.inbox, &reception{from: c.addr, client: c.class == fromClient, size: size}, s.timeouts.frame)
	})
}

func (s *streams) stats() StreamStats {
	out := s.counters.stats()
	out.Received, out.ReceivedBytes = s.inbox.received.Load(), s.inbox.bytes.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, open := range s.open {
		out.Open += len(open)
	}
	for _, p := range s.peers {
		out.QueuedBytes += p.own.bytes()
		if p.blocked {
			out.Blocked = append(out.Blocked, p.addr)
		}
	}
	return out
}
