package history

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// CrashPoint is a step of the commit protocol at which a client crashes.
type CrashPoint struct {
	Name string
	kind wire.Kind
	// nth is the datagram with this kind that is no longer sent; 1 is the first one.
	nth int
	// sends means that requests still leave, and only the replies are lost.
	sends bool
}

// CrashPoints lists the steps at which clients crash.
func CrashPoints() []CrashPoint {
	return []CrashPoint{
		{"before a session is opened", wire.KindOpenSession, 1, false},
		{"between sessions", wire.KindOpenSession, 2, false},
		{"before the first prepare", wire.KindPrepare, 1, false},
		{"between prepares", wire.KindPrepare, 2, false},
		{"before the third prepare", wire.KindPrepare, 3, false},
		{"before the votes arrive", wire.KindPrepare, 1, true},
		BeforeCommit,
		{"between commits", wire.KindCommit, 2, false},
		{"before commits are acknowledged", wire.KindCommit, 1, true},
		{"before the first abort", wire.KindAbort, 1, false},
		{"between aborts", wire.KindAbort, 2, false},
		{"before a submit", wire.KindSubmit, 1, false},
		{"before a submit is answered", wire.KindSubmit, 1, true},
		{"before a validation", wire.KindValidate, 1, false},
		{"between resolves", wire.KindResolve, 2, false},
	}
}

// BeforeCommit is the crash of a coordinator whose participants have all prepared.
var BeforeCommit = CrashPoint{"before the first commit", wire.KindCommit, 1, false}

// CrashConn is a client's connection that fails for good at a crash point. To the cluster it looks
// as if the client had crashed.
type CrashConn struct {
	transport.Conn
	bootstrap atomic.Uint64 // bootstrap number of the cluster, as reported by a server

	mu      sync.Mutex
	point   CrashPoint
	left    int  // datagrams of the point's kind that may still be sent
	armed   bool // CrashAt was called
	noSends bool
	crashed bool
}

// DialCrash opens a connection to the cluster of one server.
func DialCrash(server string, key wire.Key) (*CrashConn, error) {
	addr, err := net.ResolveUDPAddr("udp", server)
	if err != nil {
		return nil, err
	}
	local := netip.IPv4Unspecified()
	if addr.IP.To4() == nil {
		local = netip.IPv6Unspecified()
	}
	c := &CrashConn{}
	keys := func() wire.Keys { return wire.Keys{Client: key}.Bootstrapped(c.bootstrap.Load()) }
	c.Conn, err = transport.Open(netip.AddrPortFrom(local, 0), transport.Options{Keys: keys})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// CrashAt makes the connection fail when the client next reaches the point.
func (c *CrashConn) CrashAt(p CrashPoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.point, c.left, c.armed = p, max(0, p.nth-1), true
}

// Crashed reports whether the connection has failed.
func (c *CrashConn) Crashed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.crashed
}

// Send implements [transport.Conn]. It drops everything from the crash point on.
func (c *CrashConn) Send(batch []transport.Datagram) error {
	batch = byShard(batch)
	n := c.passes(batch)
	if n == 0 {
		return nil
	}
	return c.Conn.Send(batch[:n])
}

// byShard gives each shard a datagram of its own, so that a crash can come between two shards of a
// node.
func byShard(batch []transport.Datagram) (parts []transport.Datagram) {
	for _, d := range batch {
		transport.Sort(d, 0, func(_ wire.ShardID, part transport.Datagram) {
			whole := d // it has the login
			whole.Data = part.Data
			parts = append(parts, whole)
		})
	}
	return parts
}

// passes returns how many datagrams of a batch are sent.
func (c *CrashConn) passes(batch []transport.Datagram) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.noSends {
		return 0
	}
	for i := range batch {
		switch {
		case !c.armed || !c.carries(batch[i].Data):
		case c.point.sends:
			c.crashed = true
		case c.left > 0:
			c.left--
		default:
			c.noSends, c.crashed = true, true
			return i
		}
	}
	return len(batch)
}

// carries reports whether a datagram has a frame of the point's kind.
func (c *CrashConn) carries(data []byte) (found bool) {
	for !found {
		f, _, rest, err := wire.Parse(data) // the kind is readable in encrypted frames, too
		if err != nil {
			return false
		}
		found, data = f.Kind == c.point.kind, rest
	}
	return true
}

// Recv implements [transport.Conn]. After the crash it returns no datagrams.
func (c *CrashConn) Recv(into []transport.Datagram, wait time.Duration) (int, error) {
	n, err := c.Conn.Recv(into, wait)
	for i := range into[:n] {
		if f, _, _, err := wire.Parse(into[i].Data); err == nil && f.Kind == wire.KindTopologyReply {
			c.bootstrap.Store(uint64(f.Op))
		}
	}
	if err == nil && c.Crashed() {
		n = 0
	}
	return n, err
}

func randomCrashPoint(r *rand.Rand) CrashPoint {
	all := CrashPoints()
	return all[r.IntN(len(all))]
}
