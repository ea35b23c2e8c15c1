package transport

import (
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wire"
)

// segmentMessage is the control message UDP_SEGMENT. It has the size of a GSO batch's packets.
type segmentMessage struct {
	unix.Cmsghdr
	size uint16
}

// set fills in the message, and returns its bytes.
func (m *segmentMessage) set(size int) []byte {
	m.Level, m.Type, m.size = unix.SOL_UDP, unix.UDP_SEGMENT, uint16(size)
	m.SetLen(unix.CmsgLen(int(unsafe.Sizeof(m.size))))
	return unsafe.Slice((*byte)(unsafe.Pointer(m)), unsafe.Sizeof(*m))
}

// sendControl has the control messages of one datagram: its hop limit, and UDP_SEGMENT.
type sendControl struct {
	hops struct {
		unix.Cmsghdr
		limit int32
	}
	segment segmentMessage
}

// usualHops is the default hop limit (TTL) of Linux, and otherHops the number of limits above it
// that separating uses in turn.
const usualHops, otherHops = 64, 61

// separating keeps the receiver's system from joining a datagram with those before and after it,
// because the kernel programs pass such a buffer up. GRO joins only packets of one hop limit.
// Receivers ask for it only after GSO batches, so a socket begins this with its first GSO batch.
type separating struct {
	on   bool
	last int32
}

// control returns the control messages for a datagram, in the memory of m.
func (s *separating) control(d *Datagram, v6 bool, m *sendControl) []byte {
	size := unsafe.Sizeof(m.hops)
	if d.segment > 0 {
		m.segment.set(d.segment)
		s.on, size = true, unsafe.Sizeof(*m)
	} else if !s.on || !forPrograms(*d) {
		return nil
	}
	s.last = s.last%otherHops + 1
	m.hops.Level, m.hops.Type, m.hops.limit = unix.IPPROTO_IP, unix.IP_TTL, usualHops+s.last
	if v6 {
		m.hops.Level, m.hops.Type = unix.IPPROTO_IPV6, unix.IPV6_HOPLIMIT
	}
	m.hops.SetLen(unix.CmsgLen(int(unsafe.Sizeof(m.hops.limit))))
	return unsafe.Slice((*byte)(unsafe.Pointer(m)), size)
}

// forPrograms reports whether the kernel programs of a follower answer such a datagram.
func forPrograms(d Datagram) bool {
	kind := wire.KindOf(d.Data)
	return ForKernel(kind) || kind == wire.KindReadIndexProbe
}

func (c *udpConn) sendGSOBatch(to wire.Addr, gsoBatch []byte, each int) (sent bool) {
	c.open.RLock()
	defer c.open.RUnlock()
	sa, _, err := bindAddr(to)
	if err != nil || c.closed.Load() || unix.Sendmsg(c.fd, gsoBatch, new(segmentMessage).set(each), sa, unix.MSG_DONTWAIT) != nil {
		return false
	}
	c.counters.countSent([]Datagram{{Addr: to, Data: gsoBatch, segment: each}})
	return true
}

// sendApart sends the packets of a GSO batch that the system has refused.
func (c *udpConn) sendApart(gsoBatch *Datagram) {
	for packet := range slices.Chunk(gsoBatch.Data, gsoBatch.segment) {
		_ = c.sendOne(gsoBatch.Addr, packet) // it is counted
	}
}

// joinedMessage is the control message UDP_GRO. It has the size of the packets in a buffer.
type joinedMessage struct {
	unix.Cmsghdr
	size int32
}

// appendPackets appends the datagrams in a received buffer. The system joins any packets of one
// sender that have the same size, whether or not they were sent as a GSO batch.
func appendPackets(to []Datagram, buffer Datagram, m *joinedMessage) []Datagram {
	if m.Level != unix.SOL_UDP || m.Type != unix.UDP_GRO || m.size <= 0 {
		return append(to, buffer)
	}
	for buffer.Data = range slices.Chunk(buffer.Data, int(m.size)) {
		to = append(to, buffer)
	}
	return to
}

// joinAfter is by how many packets one kind must outnumber the other before joining changes.
const joinAfter = 64

// joining decides whether the system may join the packets for a socket (UDP_GRO). That makes GSO
// batches cheap, and shows them whole to the kernel programs. But it also joins single packets for
// the programs, unless their sender is separating them. The programs pass those up. So it is on
// while more pieces arrive than such packets.
type joining struct {
	on     bool
	pieces int // less the other joined packets, from 0 to joinAfter
}

// count counts the packets of one buffer, and reports whether on has changed.
func (j *joining) count(packets []Datagram) (changed bool) {
	if wire.KindOf(packets[0].Data) == wire.KindPiece {
		j.pieces = min(j.pieces+len(packets), joinAfter)
	} else if len(packets) > 1 && slices.ContainsFunc(packets, forPrograms) {
		j.pieces = max(j.pieces-len(packets), 0)
	}
	was := j.on
	j.on = j.pieces == joinAfter || was && j.pieces > 0
	return j.on != was
}

// apply tells the system. Packets that it has joined before may still arrive as one datagram. Whole
// frames are valid in that form, and pieces are lost.
func (j *joining) apply(fd int) {
	on := 0
	if j.on {
		on = 1
	}
	_ = unix.SetsockoptInt(fd, unix.SOL_UDP, unix.UDP_GRO, on) // without it, packets arrive alone
}
