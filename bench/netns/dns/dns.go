// Package dns is a name server for clusters under test.
package dns

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Serve answers queries until the socket is closed. lookUp returns the zero value for unknown
// hosts.
func Serve(socket net.PacketConn, lookUp func(host string) netip.Addr) error {
	for b := make([]byte, 1500); ; {
		size, from, err := socket.ReadFrom(b)
		if err != nil {
			return err
		}
		if reply := answer(b[:size], lookUp); reply != nil {
			_, _ = socket.WriteTo(reply, from) // the resolver asks again
		}
	}
}

// answer returns the reply to a DNS query with one question (RFC 1035), or nil if it is malformed.
func answer(query []byte, lookUp func(string) netip.Addr) []byte {
	const headerBytes, typeA, typeAAAA, noSuchName = 12, 1, 28, 3
	var labels []string
	at := headerBytes
	for at < len(query) && query[at] > 0 {
		end := min(at+1+int(query[at]), len(query))
		labels, at = append(labels, string(query[at+1:end])), end
	}
	if at+5 > len(query) {
		return nil
	}
	reply := slices.Concat(query[:2], []byte{0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[headerBytes:at+5])
	addr, kind := lookUp(strings.Join(labels, ".")), binary.BigEndian.Uint16(query[at+1:])
	if !addr.IsValid() {
		reply[3] |= noSuchName
	} else if kind == typeA && addr.Is4() || kind == typeAAAA && addr.Is6() {
		reply[7] = 1 // one record: it points to the name in the question, and must not be cached
		reply = slices.Concat(reply, []byte{0xc0, headerBytes, 0, byte(kind), 0, 1, 0, 0, 0, 0, 0, byte(addr.BitLen() / 8)}, addr.AsSlice())
	}
	return reply
}
