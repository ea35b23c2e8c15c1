package transport

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/transport/pathmtu"
	"github.com/anodekv/anode/internal/wire"
)

// Path is what a Conn knows about the path to a peer.
type Path struct {
	// Bytes is the size of the largest datagram that is sent whole. Larger ones are cut into
	// pieces. A peer that answers no probes has no limit.
	Bytes int
	// Settled is set if the peer answers probes, and the search for Bytes has ended.
	Settled bool
	// Narrow is set if the path loses larger datagrams that this host would send.
	Narrow bool
}

// PathFinder is implemented by a Conn that probes the paths to its peers.
type PathFinder interface {
	// PathTo returns the path to a node, and keeps it probed. bytes is the size of a datagram that
	// the kernel is about to send there, or 0. Any goroutine may call it.
	PathTo(node wire.Addr, bytes int) Path
}

// GSOBatchFinder is implemented by a Conn that can send all pieces of a datagram in one call.
type GSOBatchFinder interface {
	// GSOBatches reports whether such GSO batches reach a peer. Any goroutine may call it.
	GSOBatches(to wire.Addr) bool
}

// sizedConn is a socket that sends no datagram larger than the path carries, see package pathmtu.
type sizedConn struct {
	socket
	began time.Time
	// due is that of paths. It is read without the lock.
	due atomic.Int64
	// changed is called without the lock, see pathmtu.Config.
	changed func(to wire.Addr, now Path)

	mu      sync.Mutex
	paths   *pathmtu.Paths
	changes []func()

	joined bool       // the last Recv has returned memory of paths
	out    []Datagram // in use during one Send
	pieces []byte     // the memory of its pieces
}

// ListenDatagrams opens a socket for a node, as [Listen] does, but without streams. It carries
// datagrams of up to [MaxDatagram] bytes.
func ListenDatagrams(addr wire.Addr, o Options) (Conn, error) {
	udp, err := ListenUDP(addr, o)
	if err != nil {
		return nil, err
	}
	return newSized(udp.(socket), &o, false), nil
}

// ProbePath finds out what the path from a local address to a port of a node carries. The result is
// not settled if the node has not answered when the context ends.
func ProbePath(ctx context.Context, from netip.Addr, node wire.Addr) (Path, error) {
	conn, err := ListenDatagrams(netip.AddrPortFrom(from, 0), Options{})
	if err != nil {
		return Path{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Wake)()
	for in := make([]Datagram, recvBatch); ; {
		if p := conn.(PathFinder).PathTo(node, 0); p.Settled || ctx.Err() != nil {
			return p, nil
		}
		if _, err := conn.Recv(in, time.Second); err != nil {
			return Path{}, err
		}
	}
}

func newSized(s socket, o *Options, client bool) *sizedConn {
	c := &sizedConn{socket: s, began: time.Now(), changed: o.PathChanged}
	c.paths = pathmtu.New(pathmtu.Config{
		Local: s.Local(), Client: client, Max: o.packetBytes(), Random: rand.Uint64, Send: s.sendWhole, SendGSOBatch: s.sendGSOBatch,
		Changed: func(to wire.Addr, p pathmtu.Path) {
			if c.changed != nil {
				c.changes = append(c.changes, func() { c.changed(to, Path(p)) })
			}
		},
	})
	c.due.Store(int64(pathmtu.Never))
	return c
}

// lock locks the paths, and returns their time.
func (c *sizedConn) lock() wire.Time {
	c.mu.Lock()
	return wire.Time(time.Since(c.began))
}

// unlock runs the timers of the paths, unlocks them, and reports what has changed.
func (c *sizedConn) unlock(now wire.Time) {
	c.paths.Tick(now)
	c.due.Store(int64(c.paths.Due()))
	changes := c.changes
	c.changes = nil
	c.mu.Unlock()
	for _, report := range changes {
		report()
	}
}

func unmapped(a wire.Addr) wire.Addr { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }

func (c *sizedConn) PathTo(node wire.Addr, bytes int) Path {
	now := c.lock()
	defer c.unlock(now)
	return Path(c.paths.To(now, unmapped(node), bytes))
}

func (c *sizedConn) GSOBatches(to wire.Addr) bool {
	now := c.lock()
	defer c.unlock(now)
	return c.paths.GSOBatches(now, unmapped(to))
}

// PacketBytes returns the size of the largest datagram that all probed paths carry whole.
func (c *sizedConn) PacketBytes() int {
	defer c.unlock(c.lock())
	return c.paths.Narrowest()
}

// streamed keeps the path of a datagram probed that travels by TCP.
func (c *sizedConn) streamed(d *Datagram) {
	now := c.lock()
	defer c.unlock(now)
	c.paths.Fit(now, unmapped(d.Addr), wire.KindOf(d.Data), len(d.Data))
}

func isLarge(d Datagram) bool { return len(d.Data) > pathmtu.Floor }

func (c *sizedConn) Send(batch []Datagram) error {
	if !slices.ContainsFunc(batch, isLarge) {
		return c.socket.Send(batch)
	}
	now, v4 := c.lock(), c.Local().Addr().Is4()
	for _, d := range batch {
		limit := len(d.Data)
		if isLarge(d) && sendable(&d, v4, MaxDatagram) == nil { // otherwise the socket reports it
			limit = c.paths.Fit(now, unmapped(d.Addr), wire.KindOf(d.Data), len(d.Data))
		}
		if len(d.Data) <= limit {
			c.out = append(c.out, d)
			continue
		}
		first, begin := len(c.out), len(c.pieces)
		for piece := range c.paths.Cut(d.Data, limit, &c.pieces) {
			c.out = append(c.out, Datagram{Addr: d.Addr, Data: piece})
		}
		if len(d.Data) <= pathmtu.MaxGSOBatch && c.paths.GSOBatches(now, unmapped(d.Addr)) {
			c.out = append(c.out[:first], Datagram{Addr: d.Addr, Data: c.pieces[begin:], segment: len(c.out[first].Data)})
		}
	}
	c.unlock(now)
	err := c.socket.Send(c.out)
	clear(c.out)
	c.out, c.pieces = c.out[:0], c.pieces[:0]
	return err
}

func (c *sizedConn) Recv(into []Datagram, wait time.Duration) (int, error) {
	if due := wire.Time(c.due.Load()); c.joined || due != pathmtu.Never {
		now := c.lock()
		c.paths.Release()
		c.unlock(now)
		c.joined, wait = false, min(wait, time.Duration(c.due.Load()-int64(now)))
	}
	n, err := c.socket.Recv(into, wait)
	if err != nil || !slices.ContainsFunc(into[:n], func(d Datagram) bool { return pathmtu.Ours(d.Data) }) {
		return n, err
	}
	now, kept := c.lock(), into[:0]
	defer c.unlock(now)
	for _, d := range into[:n] {
		if pathmtu.Ours(d.Data) {
			if d.Data = c.paths.Receive(now, d.Addr, d.Data); d.Data == nil {
				continue
			}
			c.joined = true
		}
		kept = append(kept, d)
	}
	return len(kept), nil
}
