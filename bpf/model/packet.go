package model

import (
	"encoding/binary"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

const (
	udpAt    = ethernetBytes + ipBytes
	udpProto = 17
)

var be = binary.BigEndian

// Ingress handles an incoming Ethernet packet, and returns the reply if there is one. A packet with
// a whole GSO batch is handled as at a tc hook; XDP gets each piece alone.
func (m *Machine) Ingress(packet []byte) (Verdict, []byte) {
	d, reason := parsePacket(packet)
	if reason != ReasonNone {
		m.Elsewhere[reason]++
		return Pass, nil
	}
	d.openGSOBatch()
	v, answer := m.handle(&d)
	if answer == nil {
		return v, nil
	}
	return v, answerPacket(packet, answer)
}

// layout has the offsets that depend on the address family.
type layout struct {
	source, addrBytes, udp int
}

var ipv4, ipv6 = layout{26, 4, udpAt}, layout{22, 16, ethernetBytes + ip6Bytes}

// layoutOf returns the layout of a packet that has an Ethernet header.
func layoutOf(p []byte) layout {
	if be.Uint16(p[12:]) == 0x86dd {
		return ipv6
	}
	return ipv4
}

func (l layout) from(p []byte) []byte { return p[l.source:][:l.addrBytes] }
func (l layout) to(p []byte) []byte   { return p[l.source+l.addrBytes : l.udp] }
func (l layout) frame() int           { return l.udp + udpBytes }

// parsePacket parses the headers, with the checks that precede the search for the slot.
func parsePacket(p []byte) (d datagram, reason Reason) {
	if len(p) < headers {
		return d, ReasonForeign
	}
	l, check := layoutOf(p), checkIPv4
	if l == ipv6 {
		check = checkIPv6
	}
	exact, reason := check(p)
	if reason != ReasonNone {
		return d, reason
	}
	if binary.LittleEndian.Uint32(p[l.frame():]) != wire.Magic {
		return d, ReasonForeign
	}
	d = datagram{
		hardware: [6]byte(p[:6]),
		from:     endpoint(l.from(p), p[l.udp:]),
		to:       endpoint(l.to(p), p[l.udp+2:]),
		exact:    exact && int(be.Uint16(p[l.udp+4:])) == len(p)-l.udp,
		frame:    p[l.frame():],
		header:   parseHeader(p[l.frame():]),
	}
	return d, ReasonNone
}

// checkIPv4 checks the IP header, and reports whether it has the packet's length.
func checkIPv4(p []byte) (exact bool, reason Reason) {
	switch {
	case be.Uint16(p[12:]) != 0x0800 || p[14]>>4 != 4 || p[23] != udpProto:
		return false, ReasonForeign
	case p[14]&15 != ipBytes/4:
		return false, ReasonOptions
	case be.Uint16(p[20:])&0x3fff != 0:
		return false, ReasonFragment
	}
	return int(be.Uint16(p[16:])) == len(p)-ethernetBytes, ReasonNone
}

// checkIPv6 is checkIPv4 for IPv6, which also requires a UDP checksum.
func checkIPv6(p []byte) (exact bool, reason Reason) {
	const hopByHop, routing, fragment, destination = 0, 43, 44, 60 // extension headers
	next, beforeUDP := p[20], p[ipv6.udp] == udpProto
	switch {
	case p[14]>>4 != 6:
		return false, ReasonForeign
	case beforeUDP && (next == hopByHop || next == routing || next == destination):
		return false, ReasonOptions
	case beforeUDP && next == fragment:
		return false, ReasonFragment
	case next != udpProto || len(p) < ipv6.frame()+wire.HeaderSize || be.Uint16(p[ipv6.udp+6:]) == 0:
		return false, ReasonForeign
	}
	return int(be.Uint16(p[18:])) == len(p)-ipv6.udp, ReasonNone
}

// endpoint parses an address. The binary form of a wire.Addr has its port in little-endian order.
func endpoint(ip, port []byte) (a wire.Addr) {
	if err := a.UnmarshalBinary(append(slices.Clip(ip), port[1], port[0])); err != nil {
		panic(err) // the address has 4 or 16 bytes
	}
	return a
}

// answerPacket returns a packet with the frame, addressed to the sender of in.
func answerPacket(in, frame []byte) []byte {
	l := layoutOf(in)
	p := make([]byte, l.frame()+len(frame))
	copy(p[0:6], in[6:12])
	copy(p[6:12], in[0:6])
	copy(p[12:14], in[12:14])
	copy(l.from(p), l.to(in))
	copy(l.to(p), l.from(in))

	ip, udp := p[ethernetBytes:], p[l.udp:]
	if l == ipv6 {
		copy(ip[0:4], in[14:18])
		be.PutUint16(ip[4:], uint16(len(udp)))
		ip[6], ip[7] = udpProto, 64
	} else {
		ip[0], ip[1] = 0x45, in[15]
		be.PutUint16(ip[2:], uint16(len(ip)))
		copy(ip[4:6], in[18:20])
		be.PutUint16(ip[6:], 0x4000)
		ip[8], ip[9] = 64, udpProto
		be.PutUint16(ip[10:], ^fold(sum(ip[:ipBytes])))
	}

	copy(udp[0:2], in[l.udp+2:])
	copy(udp[2:4], in[l.udp:])
	be.PutUint16(udp[4:], uint16(len(udp)))
	copy(udp[8:], frame)
	be.PutUint16(udp[6:], neverZero(^fold(sum(p[l.source:])+udpProto+uint32(len(udp)))))
	return p
}

// sum adds the 16-bit words of an even number of bytes.
func sum(b []byte) (n uint32) {
	for i := 0; i < len(b); i += 2 {
		n += uint32(be.Uint16(b[i:]))
	}
	return n
}

func fold(n uint32) uint16 {
	for n>>16 != 0 {
		n = n&0xffff + n>>16
	}
	return uint16(n)
}

// neverZero returns a UDP checksum. Zero would mean that there is none.
func neverZero(check uint16) uint16 {
	if check == 0 {
		return 0xffff
	}
	return check
}
