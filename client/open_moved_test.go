package client_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
)

// The name of the server has an address at which nobody answers, until Open has waited for a while.
func TestOpenResolvesItsServersAgainWhileItWaits(t *testing.T) {
	var ip atomic.Pointer[netip.Addr]
	ip.Store(new(netip.MustParseAddr("10.0.9.9")))
	defer func(was *net.Resolver) { net.DefaultResolver = was }(net.DefaultResolver)
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go answerDNS(far, *ip.Load())
		return near, nil
	}}
	// Package net makes some channels at its first look-up. They must not belong to the bubble.
	_, err := net.DefaultResolver.LookupHost(t.Context(), "node.test")
	must(t, err)
	synctest.Test(t, func(t *testing.T) {
		cfg := newFake(t, 1).config()
		cfg.Servers = []string{"node.test:7000"}
		time.AfterFunc(5*time.Second, func() { ip.Store(new(netip.MustParseAddrPort(discoveryAddr).Addr())) })
		db, err := client.Open(within(t, 10*time.Second), cfg)
		must(t, err)
		must(t, db.Close())
	})
}

// answerDNS answers one question on a stream, see RFC 1035. Each name has only one IPv4 address.
func answerDNS(conn net.Conn, ip netip.Addr) {
	defer conn.Close()
	const header, typeA = 12, 1
	var size uint16
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return
	}
	m := make([]byte, size)
	if _, err := io.ReadFull(conn, m); err != nil {
		return
	}
	m = m[:header+bytes.IndexByte(m[header:], 0)+5]         // up to the end of the question
	copy(m[2:], []byte{0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}) // a response without records
	if binary.BigEndian.Uint16(m[len(m)-4:]) == typeA {
		m[7] = 1 // one record, for the name in the question
		m = append(append(m, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4), ip.AsSlice()...)
	}
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(m))), m...)) // the resolver may be gone
}
