package transport

import (
	"errors"
	"fmt"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// How to wait was measured. A thread of its own in a blocking receive, or in ppoll, is as fast as
// anything for one replica in one process. But the Go scheduler does not know that the thread will
// block: it leaves it its processor until a monitor takes it away, up to 10 ms later. Twelve
// replicas in one process, on 2 cores, then did 100 to 900 commits a second and changed their
// leaders all the time; the same waiting in the network poller did ten times that. So: the poller,
// on a goroutine that is not tied to a thread. recvmmsg is no worse than recvfrom for a single
// datagram (12-20 µs a round trip either way, the call alone 0.5 and 0.4 µs).

// recvBufferBytes holds the largest datagram. It is not a power of two, because then all buffers
// would use the same cache lines.
const recvBufferBytes = 65536 + 192

// firstBuffers is the initial number of receive buffers.
const firstBuffers = 2

// mmsghdr is the system's struct mmsghdr.
type mmsghdr struct {
	hdr unix.Msghdr
	n   uint32
}

// receiveState has the arguments of recvmmsg, which are reused for every call.
type receiveState struct {
	msgs  [recvBatch]mmsghdr
	iovs  [recvBatch]unix.Iovec
	names [recvBatch]sockaddr
	sizes [recvBatch]joinedMessage
	// buffers holds one datagram or GSO batch each. Their number doubles whenever a call has filled
	// all of them. A client that waits for one answer at a time would otherwise keep 2 MB.
	buffers [][]byte
	// arrived has the datagrams in the buffers, and unread those that Recv has not returned.
	arrived, unread []Datagram
	joining         joining
	// attempt is the function that the poller calls when the socket may be readable. It sets n and
	// err, and fills into. It is made once, to avoid an allocation for every wait.
	attempt func(uintptr) bool
	into    []Datagram
	n       int
	err     error
	// attempts counts the calls of attempt in one wait.
	attempts int
	yielder  yielder
}

func (r *receiveState) init(c *udpConn) {
	r.attempt = func(uintptr) bool {
		r.attempts++
		r.n, r.err = c.receive(r.into)
		return r.n > 0 || r.err != nil || c.woken.Load()
	}
	r.grow(firstBuffers)
}

// grow adds buffers, up to recvBatch in total.
func (r *receiveState) grow(more int) {
	for range min(more, recvBatch-len(r.buffers)) {
		i, b := len(r.buffers), make([]byte, recvBufferBytes)
		r.buffers = append(r.buffers, b)
		r.iovs[i].Base = &b[0]
		r.iovs[i].SetLen(recvBufferBytes)
		r.msgs[i].hdr.Name = &r.names[i][0]
		r.msgs[i].hdr.Iov = &r.iovs[i]
		r.msgs[i].hdr.SetIovlen(1)
		r.msgs[i].hdr.Control = (*byte)(unsafe.Pointer(&r.sizes[i]))
		r.prepare(i)
	}
}

// prepare resets what the system writes into the arguments of a buffer that it fills. It leaves
// those of the other buffers alone.
func (r *receiveState) prepare(i int) {
	r.msgs[i].hdr.Namelen = uint32(len(r.names[i]))
	r.msgs[i].hdr.SetControllen(int(unsafe.Sizeof(r.sizes[i])))
	r.sizes[i] = joinedMessage{}
}

func (c *udpConn) Recv(into []Datagram, wait time.Duration) (int, error) {
	c.open.RLock()
	defer c.open.RUnlock()
	// Returning answers every pending Wake.
	defer c.woken.Store(false)
	if wait <= 0 {
		return c.receive(into)
	}
	return c.sleep(into, wait)
}

// sleep waits until a datagram arrives, Wake is called, or the time has passed.
func (c *udpConn) sleep(into []Datagram, wait time.Duration) (int, error) {
	now := c.clock.now()
	until := now.Add(wait)
	c.sleeping.Store(true)
	defer c.sleeping.Store(false)
	for {
		if err := c.arm(now, until); err != nil {
			return 0, c.errClosed("receive")
		}
		if c.woken.Load() || c.closed.Load() {
			return c.receive(into)
		}
		n, passed, err := c.await(into)
		if n > 0 || err != nil || !passed || c.woken.Load() || c.closed.Load() {
			return n, err
		}
		c.armed = time.Time{}
		if now = c.clock.now(); !now.Before(until) {
			return 0, nil
		}
	}
}

// await waits in the poller until a datagram arrives or the deadline expires.
func (c *udpConn) await(into []Datagram) (n int, passed bool, err error) {
	c.counters.waitCalls.Add(1)
	r := &c.recv
	r.into, r.n, r.err, r.attempts = into, 0, nil, 0
	err = c.raw.Read(r.attempt)
	r.into = nil
	if r.n > 0 || r.err != nil {
		r.yielder.waited(r.attempts > 1)
		return r.n, false, r.err
	}
	if passed = errors.Is(err, os.ErrDeadlineExceeded); passed || err == nil {
		// After the process was stopped, the poller may report the deadline before the datagrams
		// that have arrived. They must not be missed, because this replica would take the others
		// for dead.
		n, err = c.receive(into)
		return n, passed, err
	}
	return 0, false, c.errClosed("receive")
}

// receive returns the datagrams that have arrived. It does not wait.
func (c *udpConn) receive(into []Datagram) (int, error) {
	if c.closed.Load() {
		return 0, c.errClosed("receive")
	}
	r := &c.recv
	if len(r.unread) == 0 && len(into) > 0 {
		if err := c.fill(min(len(into), len(r.buffers))); err != nil {
			return 0, err
		}
	}
	n := copy(into, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// fill receives into so many buffers at most.
func (c *udpConn) fill(want int) error {
	r := &c.recv
	c.counters.recvCalls.Add(1)
	// The call does not block, so the scheduler need not know about it. With Syscall6, the
	// scheduler would take the processor away from calls that last longer than 20 µs, as those with
	// many datagrams do, and wake a thread that has nothing to do.
	got, _, errno := unix.RawSyscall6(unix.SYS_RECVMMSG, uintptr(c.fd), uintptr(unsafe.Pointer(&r.msgs)),
		uintptr(want), unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return c.recvError(errno)
	}
	r.arrived = r.arrived[:0]
	for i := range int(got) {
		n, first := int(r.msgs[i].n), len(r.arrived)
		r.arrived = appendPackets(r.arrived, Datagram{Addr: r.names[i].get(), Data: r.buffers[i][:n:n]}, &r.sizes[i])
		r.prepare(i)
		if r.joining.count(r.arrived[first:]) {
			r.joining.apply(c.fd)
		}
	}
	if int(got) == len(r.buffers) {
		r.grow(len(r.buffers))
	}
	r.unread = r.arrived
	c.counters.countReceived(r.arrived)
	c.silent.note(r.arrived)
	return nil
}

// recvError returns nil for errors that mean that no datagram has arrived: signals, and ICMP
// messages about earlier datagrams of this socket.
func (c *udpConn) recvError(errno unix.Errno) error {
	switch errno {
	case unix.EAGAIN, unix.EINTR, unix.ECONNREFUSED, unix.EHOSTUNREACH, unix.ENETUNREACH, unix.ENOMEM, unix.ENOBUFS:
		return nil
	}
	return fmt.Errorf("receive on udp %v: %w", c.local, errno)
}
