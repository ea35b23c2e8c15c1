package transport

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// MaxStreamed is the largest datagram of a Conn with streams: the largest frame.
	MaxStreamed = wire.HeaderSize + wire.MaxStreamBody + wire.MaxEncryptionBytes
	// basicStreamed is the size of frames for which queues are laid out. A larger one is rare. In
	// a queue for sending it counts as if it had this size.
	basicStreamed = wire.HeaderSize + wire.BasicStreamBody + wire.MaxEncryptionBytes
	// streamAboveBytes is the size up to which data is sent as datagrams unless the options say
	// more. A larger datagram is in many pieces, which are lost together, and a few of them fill
	// a socket's buffer.
	streamAboveBytes = 16 << 10
	// portTries bounds the search for a port that is free for datagrams and for streams.
	portTries = 32
)

// Listen opens a socket for a node. It receives datagrams at addr as [ListenUDP] does, and streams
// at the same address and port. Its Conn carries datagrams of up to [MaxStreamed] bytes. The large
// ones travel over streams. They arrive like other datagrams, and with the same sender's address as
// small ones, but they are not in order with the small ones. Data that is too large for a datagram
// must be a frame; its kind tells whether it is for a node or for a client.
func Listen(addr wire.Addr, o Options) (Conn, error) { return listen(addr, o, defaultTimeouts) }

func listen(addr wire.Addr, o Options, p tcpTimeouts) (Conn, error) {
	for try := 1; ; try++ {
		c, err := listenBoth(addr, o, p)
		if err == nil {
			return c, nil
		}
		if addr.Port() != 0 || try == portTries || !errors.Is(err, syscall.EADDRINUSE) {
			return nil, err
		}
	}
}

func listenBoth(addr wire.Addr, o Options, p tcpTimeouts) (*dualConn, error) {
	udp, err := ListenUDP(addr, o)
	if err != nil {
		return nil, err
	}
	l, err := listenTCP(udp.Local())
	if err != nil {
		_ = udp.Close() // the other error says more
		return nil, fmt.Errorf("listen for streams: %w", err)
	}
	return newDual(udp, l, o, p), nil
}

// Open opens a socket for a client. Its Conn is like one of [Listen], but it accepts no streams. It
// opens them to the nodes that it talks to, and they carry large data in both directions.
func Open(addr wire.Addr, o Options) (Conn, error) { return open(addr, o, defaultTimeouts) }

func open(addr wire.Addr, o Options, p tcpTimeouts) (Conn, error) {
	udp, err := ListenUDP(addr, o)
	if err != nil {
		return nil, err
	}
	return newDual(udp, nil, o, p), nil
}

func newDual(udp Conn, l *net.TCPListener, o Options, p tcpTimeouts) *dualConn {
	if c, ok := udp.(interface{ yieldWhenBusy() }); ok && l == nil {
		c.yieldWhenBusy()
	}
	sized := newSized(udp.(socket), &o, l == nil)
	c := &dualConn{sizedConn: sized, limit: StreamedAbove(o.DatagramBytes), streams: newStreams(sized, sized, l, &o, p)}
	sized.changed = func(to wire.Addr, now Path) {
		c.streams.pathChanged(to, now)
		if o.PathChanged != nil {
			o.PathChanged(to, now)
		}
	}
	return c
}

// StreamedAbove returns the size above which [Listen] and [Open] send data by TCP, for a value of
// Options.DatagramBytes.
func StreamedAbove(datagramBytes int) int {
	return min(max(datagramBytes, streamAboveBytes), MaxDatagram)
}

// dualConn is a Conn that uses a UDP socket and streams. Data from a stream wakes the owner, which
// waits at the socket.
type dualConn struct {
	*sizedConn
	limit   int // larger datagrams use a stream
	streams *streams
	sending sync.Mutex // held during Send
	large   []Datagram // in use during one Send
}

func (c *dualConn) Recv(into []Datagram, wait time.Duration) (int, error) {
	c.streams.inbox.release()
	n := c.streams.inbox.pop(into)
	if n > 0 {
		wait = 0
	}
	m, err := c.sizedConn.Recv(into[n:], wait)
	if err != nil {
		return 0, err
	}
	m = c.streams.filter(into[n : n+m])
	if n == 0 {
		return m + c.streams.inbox.pop(into[m:]), nil
	}
	// Small datagrams come first, as in Send. A replica has to copy entries that come too early.
	slices.Reverse(into[:n])
	slices.Reverse(into[n : n+m])
	slices.Reverse(into[:n+m])
	return n + m, nil
}

func (c *dualConn) Send(batch []Datagram) (first error) {
	c.sending.Lock()
	defer c.sending.Unlock()
	begin := 0
	for i := range batch {
		c.streams.learnLogin(&batch[i])
		if len(batch[i].Data) <= c.limit {
			continue
		}
		if begin < i {
			first = cmp.Or(first, c.sizedConn.Send(batch[begin:i]))
		}
		begin = i + 1
		first = cmp.Or(first, c.addLarge(&batch[i]))
	}
	return cmp.Or(first, c.sizedConn.Send(batch[begin:]), c.sendLarge())
}

// HasRoom reports whether to make an answer of so many bytes for a client now. It is false if the
// answer is too large for a datagram and the client has not taken most of the earlier ones, or if
// too much waits for all clients together.
func (c *dualConn) HasRoom(to wire.Addr, bytes int) bool {
	return bytes <= c.limit || c.streams.wantsAnswer(unmapped(to), bytes)
}

// takesHashed reports whether a datagram goes to a connection whose ends have agreed on
// [wire.FlagHashed]. If the peer is replaced by one without that feature first, the frame is lost.
func (c *dualConn) takesHashed(d Datagram) bool {
	c.streams.mu.Lock()
	defer c.streams.mu.Unlock()
	return len(d.Data) > c.limit && c.streams.hashed(unmapped(d.Addr))
}

// sendLarge passes the large datagrams of a Send to the streams, those for one address together.
func (c *dualConn) sendLarge() (err error) {
	if len(c.large) == 0 {
		return nil
	}
	slices.SortStableFunc(c.large, func(a, b Datagram) int { return a.Addr.Compare(b.Addr) })
	for rest := c.large; len(rest) > 0 && err == nil; {
		n := 1
		for n < min(len(rest), sendBatch) && rest[n].Addr == rest[0].Addr {
			n++
		}
		err, rest = c.streams.send(rest[:n]), rest[n:]
	}
	clear(c.large)
	c.large = c.large[:0]
	return err
}

// addLarge adds a datagram for sendLarge.
func (c *dualConn) addLarge(d *Datagram) error {
	if err := sendable(d, c.Local().Addr().Is4(), MaxStreamed); err != nil {
		c.streams.counters.sendDrops.Add(1)
		return fmt.Errorf("send on a stream of %v: %w", c.Local(), err)
	}
	c.streamed(d)
	c.large = append(c.large, Datagram{Addr: unmapped(d.Addr), Data: d.Data})
	return nil
}

// sendable returns an error for a datagram that no network could deliver. Addresses with a zone are
// rejected: a zone is an interface of one machine, and the addresses of a cluster must be valid on
// all.
func sendable(d *Datagram, v4 bool, limit int) error {
	if len(d.Data) > limit {
		return fmt.Errorf("%w: %d bytes to %v, limit %d", ErrTooLarge, len(d.Data), d.Addr, limit)
	}
	ip := d.Addr.Addr().Unmap()
	if !ip.IsValid() || ip.Is4() != v4 || ip.Zone() != "" || d.Addr.Port() == 0 {
		return fmt.Errorf("%w: %v", ErrAddress, d.Addr)
	}
	return nil
}

func (c *dualConn) Stats() Stats {
	s := c.sizedConn.Stats()
	s.Stream = c.streams.stats()
	s.Sent += s.Stream.Sent
	s.SentBytes += s.Stream.SentBytes
	s.SendDrops += s.Stream.SendDrops
	s.Received += s.Stream.Received
	s.ReceivedBytes += s.Stream.ReceivedBytes
	return s
}

func (c *dualConn) Close() error {
	c.streams.shut()
	c.streams.wg.Wait()
	return c.sizedConn.Close()
}
