package transport

import (
	"errors"
	"fmt"
	"math"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/transport/pathmtu"
	"github.com/anodekv/anode/internal/wire"
)

// pollBatch is the largest number of sockets that one wait reports. The next one reports the rest.
const pollBatch = 128

// Poller lets one goroutine wait for several Conns of [Listen]. It is an epoll instance, for which
// that goroutine waits in Go's poller. Any goroutine may call Wake.
type Poller struct {
	fd int
	sleeper
	clock  clock
	polled map[int32]*Polled // by socket
	events [pollBatch]unix.EpollEvent
	ready  int // events of the last poll
	// attempt is the method poll. It is made once, to avoid an allocation for every wait.
	attempt func(uintptr) bool
}

// Polled is a Conn in a Poller.
type Polled struct {
	poller  *Poller
	arrived func()
	udp     *udpConn
	dual    *dualConn
	tunnels *arrivals // or nil
}

// NewPoller returns a Poller without Conns.
func NewPoller() (*Poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll_create1: %w", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil { // Go's poller takes no other descriptors
		return nil, errors.Join(err, unix.Close(fd))
	}
	p := &Poller{fd: fd, clock: newClock(), polled: map[int32]*Polled{}}
	p.file, p.attempt = os.NewFile(uintptr(fd), "epoll"), p.poll
	if p.raw, err = p.file.SyscallConn(); err == nil {
		err = p.file.SetReadDeadline(time.Time{}) // fails if Go's poller has refused it
	}
	if err != nil {
		return nil, errors.Join(err, p.file.Close())
	}
	return p, nil
}

// Add lets Wait end when something arrives at a Conn, in place of the Conn's Recv. arrived is
// called first, by any goroutine, and must not block. The owner then calls Recv without waiting.
func (p *Poller) Add(conn Conn, arrived func()) (*Polled, error) {
	c := &Polled{poller: p, arrived: arrived}
	if port, ok := conn.(*gatewayPort); ok {
		conn, c.tunnels = port.Conn, &port.arrivals
	}
	if c.dual, _ = conn.(*dualConn); c.dual != nil {
		c.udp, _ = c.dual.socket.(*udpConn)
	}
	if c.udp == nil {
		return nil, fmt.Errorf("poll %v: %w", conn.Local(), errors.ErrUnsupported)
	}
	fd := c.udp.fd
	if err := unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}); err != nil {
		return nil, fmt.Errorf("poll %v: %w", conn.Local(), err)
	}
	p.polled[int32(fd)] = c
	c.udp.polled.Store(c)
	return c, nil
}

// Remove undoes [Poller.Add]. The Conn must be open. Something may have arrived without notice, so
// its next Recv must not wait.
func (c *Polled) Remove() {
	c.udp.polled.Store(nil)
	delete(c.poller.polled, int32(c.udp.fd))
	_ = unix.EpollCtl(c.poller.fd, unix.EPOLL_CTL_DEL, c.udp.fd, nil) // it fails only for unknown sockets
}

// Idle returns for how long the Conn needs no Recv unless something arrives. Recv returns what it
// has held back, frees the memory of large frames, and runs the timers of the paths.
func (c *Polled) Idle() time.Duration {
	in := c.dual.streams.inbox
	if len(c.udp.recv.unread) > 0 || in.some.Load() > 0 || len(in.popped) > 0 || c.tunnels != nil && c.tunnels.waiting() {
		return 0
	}
	if due := wire.Time(c.dual.due.Load()); due != pathmtu.Never {
		return time.Duration(due) - time.Since(c.dual.began)
	}
	return math.MaxInt64
}

// Wake makes the current Wait return, or the next one if none is running.
func (p *Poller) Wake() { p.wake() }

// Wait returns when something has arrived at a Conn, after Wake, or when the time has passed.
func (p *Poller) Wait(wait time.Duration) {
	defer p.woken.Store(false) // returning answers every pending Wake
	if wait <= 0 || !p.sleep(wait) {
		// After the process was stopped, the deadline may be reported before the datagrams.
		p.poll(0)
	}
	for i := range p.events[:p.ready] {
		p.polled[p.events[i].Fd].arrived()
	}
}

// sleep waits in Go's poller, and reports whether it has polled the sockets at the end.
func (p *Poller) sleep(wait time.Duration) (polled bool) {
	now := p.clock.now()
	p.sleeping.Store(true)
	defer p.sleeping.Store(false)
	for until := now.Add(wait); now.Before(until); now = p.clock.now() {
		if p.arm(now, until) != nil || p.woken.Load() {
			break
		}
		if p.raw.Read(p.attempt) == nil {
			return true
		}
		p.armed = time.Time{}
		if p.woken.Load() {
			break
		}
	}
	return false
}

// poll asks which sockets are readable, and reports whether the wait is over. It does not block, so
// the scheduler need not know about the call.
func (p *Poller) poll(uintptr) bool {
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.fd), uintptr(unsafe.Pointer(&p.events)), pollBatch, 0, 0, 0)
		switch errno {
		case 0:
			p.ready = int(n)
			return n > 0 || p.woken.Load()
		case unix.EINTR:
		default:
			panic("transport: epoll_pwait: " + errno.Error()) // all others are about its arguments
		}
	}
}

// Close releases the Poller. It must have no Conns.
func (p *Poller) Close() { _ = p.file.Close() }
