package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/anodekv/anode/paxos/wire"
)

// Bounds of the streams of one Conn.
const (
	// maxNodes bounds the nodes that have a connection or a queue, and maxClients the clients. One
	// host has at most maxClientsPerHost of them.
	maxNodes          = 256
	maxClients        = 1024
	maxClientsPerHost = 256
	// maxPeerBytes bounds the queue for one address: two of the largest frames. A peer that has not
	// taken them does not gain by a third.
	maxPeerBytes = 2 * MaxStreamed
	// maxNodeBytes bounds the queues for all nodes together: one of the largest frames for each of
	// the other replicas. maxClientBytes does the same for clients; one host has at most half of
	// it.
	maxNodeBytes   = wire.MaxReplicas * MaxStreamed
	maxClientBytes = 6 * MaxStreamed
	// maxPeerAnswers is how much may be queued for a client when another answer is made for it, and
	// maxAnswers is how much may be queued for all clients. One host has at most half of it.
	maxPeerAnswers = 1 << 20
	maxAnswers     = 32 << 20
	// acceptPause is how long to accept no connection after an error, such as a lack of file
	// descriptors.
	acceptPause = 10 * time.Millisecond
)

// maxStreams limits the open connections of each class. At the limit, the host with the most
// connections loses the one that was idle for longest.
var maxStreams = [streamClasses]int{unauthenticated: 128, fromClient: 256, fromNode: 256, dialed: 256}

// streamPatience has the timeouts of connections. The defaults are generous: a peer whose
// connection is closed has to open a new one, and the protocols repeat what was lost.
type streamTimeouts struct {
	dial   time.Duration // until it is open
	direct time.Duration // until a frame to another node is sent in fragments
	redial time.Duration // after an address could not be reached
	resend time.Duration // until a request by UDP is repeated for the first time
	hello  time.Duration // until both ends are authenticated
	step   time.Duration // for stepBytes of a frame
	frame  time.Duration // for a whole frame, in either direction
	// stuck is how long another node may accept no data. After that something on the way probably
	// drops it.
	stuck time.Duration
	// check is how often a client asks for the address that its datagrams seem to come from, before
	// it sends on a connection. It is shorter than the time after which a NAT forgets a silent
	// connection, so that answers by UDP still arrive.
	check time.Duration
	// idle is how long the side that opened a connection keeps it while nothing arrives. The other
	// side waits twice as long, so that hardly anything is sent into a connection that is being
	// closed.
	idle time.Duration
}

var defaultTimeouts = streamTimeouts{
	dial: 2 * time.Second, direct: 200 * time.Millisecond, redial: 500 * time.Millisecond, resend: 20 * time.Millisecond,
	hello: 2 * time.Second, step: 2 * time.Second, frame: 10 * time.Second, stuck: time.Second, check: 10 * time.Second, idle: 30 * time.Second,
}

// streams carries what is too large for datagrams, over connections that are opened when there is
// something to send. A node opens them to other nodes, and only writes to them. A client opens them
// to nodes, and both ends write. Nobody opens one to a client. The owner never has to wait for
// streams. If a queue is empty, the owner itself writes what the connection takes at once.
//
//	owner ─ Send ─► peer's queue ─► drain: connect, write ─►  stream  ─► read ─► inbox ─ Recv ─► owner
//	                (bounded)       (a goroutine while there              (budget)
//	                                 is something to write)
type streams struct {
	local    wire.Addr
	socket   socket // for requests and answers by UDP
	paths    PathFinder
	listener *net.TCPListener // nil at a client
	keys     func() wire.Keys
	blocked  func(node wire.Addr, why error)
	timeouts streamTimeouts
	features wire.View // that this end offers
	inbox    *inbox
	counters streamCounters
	ctx      context.Context // ends when the Conn is closed
	cancel   context.CancelFunc
	wg       sync.WaitGroup

	// secret and began are used to make invitations.
	secret [2]uint64
	began  time.Time

	fragments fragments // used by the owner of the Conn

	mu       sync.Mutex
	closed   bool
	peers    map[wire.Addr]*peer
	open     map[*stream]struct{}
	requests map[wire.Op]request // pending requests by UDP
}

func (s *streams) isClient() bool { return s.listener == nil }

func newStreams(socket socket, paths PathFinder, listener *net.TCPListener, o *Options, p streamTimeouts) *streams {
	ctx, cancel := context.WithCancel(context.Background())
	s := &streams{
		local: socket.Local(), socket: socket, paths: paths, listener: listener, keys: o.Keys, blocked: o.Blocked,
		timeouts: p, inbox: newInbox(socket.Wake), ctx: ctx, cancel: cancel,
		secret: [2]uint64{drawNumber(), drawNumber()}, began: time.Now(),
		fragments: fragments{size: o.fragmentBytes(), arriving: map[wire.Addr]*assembly{}},
		peers:     map[wire.Addr]*peer{}, open: map[*stream]struct{}{}, requests: map[wire.Op]request{},
	}
	s.features = ownFeatures()
	if s.keys == nil {
		s.keys = func() wire.Keys { return wire.Keys{} }
	}
	if listener != nil {
		s.wg.Go(func() { acceptAll(ctx, listener, s.admit) })
	}
	return s
}

func family(ip netip.Addr) string {
	if ip.Unmap().Is4() {
		return "4"
	}
	return "6"
}

// acceptAll accepts connections until the listener is closed.
func acceptAll(ctx context.Context, listener *net.TCPListener, admit func(*net.TCPConn)) {
	for {
		conn, err := listener.AcceptTCP()
		switch {
		case err == nil:
			admit(conn)
		case ctx.Err() != nil || errors.Is(err, net.ErrClosed):
			return
		default:
			select {
			case <-time.After(acceptPause):
			case <-ctx.Done():
			}
		}
	}
}

// admit accepts a connection whose opener is not authenticated yet.
func (s *streams) admit(conn *net.TCPConn) {
	s.counters.accepted.Add(1)
	remote, ok := hostOf(conn)
	if !ok {
		_ = conn.Close()
		return
	}
	c := newStream(s, conn, unauthenticated, remote)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.register(c) {
		s.wg.Go(c.serveUnauthenticated)
	}
}

// register adds an open connection, unless the Conn is closed. It is called with mu held.
func (s *streams) register(c *stream) bool {
	if s.closed {
		_ = c.conn.Close()
		return false
	}
	s.makeRoom(c.class)
	s.open[c] = struct{}{}
	return true
}

// promote moves an authenticated connection to its class.
func (s *streams) promote(c *stream, client bool, from wire.Addr) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, open := s.open[c]; !open {
		return net.ErrClosed
	}
	class := fromNode
	if client {
		class = fromClient
	}
	s.makeRoom(class)
	c.class, c.addr = class, from
	if client {
		p := s.peer(from, true)
		if p == nil {
			return errCrowded
		}
		p.connected(c)
	}
	return nil
}

// makeRoom closes a connection of a class if the class is full. It is called with mu held.
func (s *streams) makeRoom(class streamClass) {
	if len(s.open) < maxStreams[class] {
		return
	}
	n, most, hosts := 0, 0, map[netip.Addr]int{}
	for c := range s.open {
		if c.class == class {
			n++
			hosts[c.addr.Addr()]++
			most = max(most, hosts[c.addr.Addr()])
		}
	}
	if n < maxStreams[class] {
		return
	}
	var oldest *stream
	for c := range s.open {
		if c.class == class && hosts[c.addr.Addr()] == most && (oldest == nil || c.usedAt.Load() < oldest.usedAt.Load()) {
			oldest = c
		}
	}
	s.counters.evicted.Add(1)
	s.unregister(oldest)
}

// drop closes a connection.
func (s *streams) drop(c *stream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unregister(c)
}

// unregister closes a connection and removes it. Further calls have no effect. It is called with mu
// held.
func (s *streams) unregister(c *stream) {
	if _, ours := s.open[c]; !ours {
		return
	}
	_ = c.conn.Close() // data that was not sent is lost, and the protocols repeat it
	delete(s.open, c)
	if p := s.peers[c.addr]; p != nil && p.conn == c {
		p.conn = nil
		s.removeIfUnused(p)
	}
}

// close closes all connections and waits until their goroutines have ended.
func (s *streams) close() {
	s.mu.Lock()
	s.closed = true
	s.cancel()
	if s.listener != nil {
		_ = s.listener.Close()
	}
	for c := range s.open {
		s.unregister(c)
	}
	s.mu.Unlock()
	s.wg.Wait()
}

func (s *streams) stats() StreamStats {
	out := s.counters.stats()
	out.Received, out.ReceivedBytes = s.inbox.counts()
	s.mu.Lock()
	defer s.mu.Unlock()
	out.Open = len(s.open)
	for _, p := range s.peers {
		out.QueuedBytes += p.bytes
		if p.blocked {
			out.Blocked = append(out.Blocked, p.addr)
		}
	}
	return out
}
