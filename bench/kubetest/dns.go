package main

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"

	"github.com/anodekv/anode/bench/netns/dns"
)

// names has the IPv4 addresses of hosts, for each EndpointSlice.
type names struct{ slices sync.Map }

// serveNames answers DNS queries. Each line of updates is the name of an EndpointSlice, followed by
// all of its hosts as name=address.
func serveNames(ctx context.Context, addr string, updates io.Reader) error {
	conn, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	var known names
	go known.follow(updates)
	return dns.Serve(conn, known.lookUp)
}

func (n *names) follow(updates io.Reader) {
	for lines := bufio.NewScanner(updates); lines.Scan(); {
		slice, pairs, _ := strings.Cut(lines.Text(), " ")
		hosts := map[string]netip.Addr{}
		for pair := range strings.FieldsSeq(pairs) {
			host, ip, _ := strings.Cut(pair, "=")
			hosts[host], _ = netip.ParseAddr(ip) // a host without an address is unknown
		}
		n.slices.Store(slice, hosts)
	}
}

func (n *names) lookUp(host string) netip.Addr {
	for _, hosts := range n.slices.Range {
		if ip := hosts.(map[string]netip.Addr)[host]; ip.IsValid() {
			return ip
		}
	}
	return netip.Addr{}
}
