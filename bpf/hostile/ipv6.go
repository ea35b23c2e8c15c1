package hostile

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

const (
	etherIPv4, etherIPv6 = 0x0800, 0x86dd
	udpProto             = 17

	nextAt   = ipAt + 6 // the number of the header that follows that of IPv6
	sourceAt = ipAt + 8
	udp6At   = ipAt + 40

	// Extension headers.
	hopByHop, routing, fragment, destination = 0, 43, 44, 60
)

// Addr6 returns the IPv6 address that stands for an IPv4 address in packets of [IPv6].
func Addr6(a wire.Addr) wire.Addr {
	b := a.Addr().As4()
	return netip.AddrPortFrom(netip.AddrFrom16([16]byte{0: 0xfd, 7: b[3], 12: b[0], b[1], b[2], b[3]}), a.Port())
}

// IPv6 translates a packet of IPv4, with what is wrong in it: a length that is too large stays too
// large, and fragments and options become extension headers. The UDP checksum is valid.
func IPv6(p []byte) []byte {
	be := binary.BigEndian
	addr := func(at int) []byte {
		return Addr6(netip.AddrPortFrom(netip.AddrFrom4([4]byte(p[at:])), 0)).Addr().AsSlice()
	}
	header := []byte{p[ipAt]&0xf0 ^ 0x20, p[ipAt+1], p[ipAt+4], p[ipAt+5], 0, 0, p[ipAt+9], p[ipAt+8]}
	be.PutUint16(header[4:], be.Uint16(p[ipAt+2:])-(udpAt-ipAt))
	q := slices.Concat(p[:ipAt], header, addr(ipAt+12), addr(ipAt+16), p[udpAt:])
	be.PutUint16(q[12:], be.Uint16(p[12:])^etherIPv4^etherIPv6)
	if len(q) >= udp6At+8 {
		mendChecksum(q, sourceAt, udp6At)
	}
	switch {
	case p[ipAt]&15 != 5:
		return extend(q, []byte{hopByHop, routing, destination}[p[ipAt]%3])
	case be.Uint16(p[ipAt+6:])&0x3fff != 0:
		return extend(q, fragment)
	}
	return q
}

// extend inserts an extension header.
func extend(p []byte, kind byte) []byte {
	p = slices.Insert(p, udp6At, p[nextAt], 0, 0, 0, 0, 0, 0, 0)
	p[nextAt] = kind
	binary.BigEndian.PutUint16(p[ipAt+4:], uint16(len(p)-udp6At))
	return p
}

// NewIPv6 returns an attacker of the shard at the addresses of [Addr6].
func NewIPv6(seed uint64) *Attacker {
	a := New(seed)
	a.ipv6 = true
	return a
}

// translate returns the packet for IPv6. Some are replaced by a packet with a mistake that only
// IPv6 allows.
func (a *Attacker) translate(p Packet) Packet {
	if p.Bytes = IPv6(p.Bytes); p.Kind != "misaddressed" || a.heads() {
		return p
	}
	old := bytes.Clone(pick(a, a.caught))
	q := IPv6(old)
	switch a.rng.IntN(5) {
	case 0: // in any byte of either address
		q[sourceAt+a.rng.IntN(udp6At-sourceAt)] ^= byte(1 + a.rng.IntN(255))
		Mend(q)
	case 1:
		q[udp6At+6], q[udp6At+7] = 0, 0 // no checksum
	case 2:
		q = old // the other family
	case 3: // IPv4 addresses in their mapped form
		mapped := []byte{10: 0xff, 0xff}
		copy(q[sourceAt:], mapped)
		copy(q[sourceAt+16:], mapped)
		Mend(q)
	case 4:
		q = extend(q, byte(a.rng.Uint32()))
	}
	p.Bytes = q
	return p
}
