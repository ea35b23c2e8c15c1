package transport

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wire"
)

// sendWhole sends a datagram without IP fragments. It reports false if the route does not allow
// that. Calls must not overlap. Other datagrams may still be fragmented, because a silent peer gets
// them whole. One that is sent at the same moment by another goroutine is lost instead.
func (c *udpConn) sendWhole(to wire.Addr, data []byte) (fits bool) {
	c.open.RLock()
	defer c.open.RUnlock()
	if len(data) > wire.HeaderSize && !c.closed.Load() {
		c.discoverMTU(unix.IP_PMTUDISC_DO)
		defer c.discoverMTU(unix.IP_PMTUDISC_WANT)
	}
	return !errors.Is(c.sendOne(to, data), unix.EMSGSIZE)
}

// discoverMTU sets whether the system may fragment. The modes have the same numbers for IPv6.
func (c *udpConn) discoverMTU(mode int) {
	level, option := unix.IPPROTO_IP, unix.IP_MTU_DISCOVER
	if c.send.v6 {
		level, option = unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER
	}
	_ = unix.SetsockoptInt(c.fd, level, option, mode) // every UDP socket has this option
}

// limitSegments makes the connections of a dialer send, and ask for, packets that are no larger
// than a datagram of this size.
func limitSegments(d *net.Dialer, datagramBytes int) {
	const udpHeader, tcpHeader = 8, 20
	d.Control = func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { // without it, small frames still arrive
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, datagramBytes+udpHeader-tcpHeader)
		})
	}
}
