package transport

import (
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// sendState has the arguments of sendmmsg, which are reused for every call.
type sendState struct {
	msgs       [sendBatch]mmsghdr
	iovs       [sendBatch]unix.Iovec
	names      [sendBatch]sockaddr
	controls   [sendBatch]sendControl
	separating separating
	v6         bool
}

func (s *sendState) init() {
	for i := range s.msgs {
		s.msgs[i].hdr.Name = &s.names[i][0]
		s.msgs[i].hdr.Iov = &s.iovs[i]
		s.msgs[i].hdr.SetIovlen(1)
	}
}

func (c *udpConn) Send(batch []Datagram) error {
	c.open.RLock()
	defer c.open.RUnlock()
	if c.closed.Load() {
		return c.errClosed("send")
	}
	if admitted := c.silent.admit(c.fd, batch); len(admitted) < len(batch) {
		c.counters.sendDrops.Add(uint64(len(batch) - len(admitted)))
		batch = admitted
	}
	var first error
	for len(batch) > 0 {
		n, err := c.sendSome(batch)
		c.counters.countSent(batch[:n])
		batch = batch[n:]
		if err == nil {
			continue
		}
		failed := &batch[0]
		if batch = batch[1:]; failed.segment > 0 {
			c.sendApart(failed)
			continue
		}
		c.counters.sendDrops.Add(1)
		if first == nil && !dropped(err) {
			first = fmt.Errorf("send on udp %v: %w", c.local, err)
		}
	}
	return first
}

// sendSome sends datagrams from the front of the batch with one system call, and returns their
// number. The error is that of the first datagram that was not sent.
func (c *udpConn) sendSome(batch []Datagram) (int, error) {
	ready, err := c.prepare(batch[:min(len(batch), sendBatch)])
	if ready == 0 {
		return 0, err
	}
	for {
		sent, errno := c.transmit(ready)
		switch {
		case errno == unix.EINTR:
			continue
		case errno != 0:
			return 0, errno
		case sent < ready:
			return sent, nil // the next call returns the reason
		}
		return sent, err
	}
}

// prepare fills in the arguments for the datagrams, up to the first one that cannot be sent. It
// returns the number of datagrams before that.
func (c *udpConn) prepare(batch []Datagram) (int, error) {
	s := &c.send
	for i := range batch {
		d := &batch[i]
		if err := sendable(d, !s.v6, MaxDatagram); err != nil {
			return i, err
		}
		s.msgs[i].hdr.Namelen = s.names[i].set(d.Addr, s.v6)
		s.iovs[i].Base = unsafe.SliceData(d.Data)
		s.iovs[i].SetLen(len(d.Data))
		control := s.separating.control(d, s.v6, &s.controls[i])
		s.msgs[i].hdr.Control = unsafe.SliceData(control)
		s.msgs[i].hdr.SetControllen(len(control))
	}
	return len(batch), nil
}

// transmit sends n prepared datagrams. For a single one it uses sendto, which is cheaper.
func (c *udpConn) transmit(n int) (int, unix.Errno) {
	s := &c.send
	c.counters.sendCalls.Add(1)
	if n > 1 || s.msgs[0].hdr.Control != nil {
		sent, _, errno := unix.RawSyscall6(unix.SYS_SENDMMSG, uintptr(c.fd), uintptr(unsafe.Pointer(&s.msgs)),
			uintptr(n), unix.MSG_DONTWAIT, 0, 0)
		return int(sent), errno
	}
	_, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(c.fd), uintptr(unsafe.Pointer(s.iovs[0].Base)),
		uintptr(s.iovs[0].Len), unix.MSG_DONTWAIT, uintptr(unsafe.Pointer(&s.names[0])), uintptr(s.msgs[0].hdr.Namelen))
	return 1, errno
}

// dropped reports whether the error is to be counted and not returned, because the datagram might
// as well have been lost in the network.
func dropped(err error) bool {
	errno, ok := errors.AsType[unix.Errno](err)
	if !ok {
		return false
	}
	switch errno {
	case unix.EAGAIN, unix.ENOBUFS, unix.ENOMEM, // no room
		unix.ECONNREFUSED, unix.EHOSTUNREACH, unix.ENETUNREACH, unix.ENETDOWN, unix.EHOSTDOWN, // unreachable
		unix.EPERM, unix.EACCES, // a firewall
		unix.EINVAL,   // not reachable from the local address
		unix.EMSGSIZE: // above the MTU of a path without fragmentation
		return true
	}
	return false
}
