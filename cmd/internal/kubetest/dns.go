package main

import (
	"bufio"
	"context"
	"io"
	"net"
	"strings"
	"sync"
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
	query := make([]byte, 1500)
	for {
		n, from, err := conn.ReadFrom(query)
		if err != nil {
			return err
		}
		if reply := known.answer(query[:n]); reply != nil {
			_, _ = conn.WriteTo(reply, from) // the pod may be gone
		}
	}
}

func (n *names) follow(updates io.Reader) {
	for lines := bufio.NewScanner(updates); lines.Scan(); {
		slice, pairs, _ := strings.Cut(lines.Text(), " ")
		hosts := map[string]net.IP{}
		for pair := range strings.FieldsSeq(pairs) {
			host, ip, _ := strings.Cut(pair, "=")
			hosts[host] = net.ParseIP(ip).To4()
		}
		n.slices.Store(slice, hosts)
	}
}

func (n *names) lookUp(host string) net.IP {
	for _, hosts := range n.slices.Range {
		if ip := hosts.(map[string]net.IP)[host]; ip != nil {
			return ip
		}
	}
	return nil
}

// answer returns the reply to a query with one question (RFC 1035), or nil if it is cut short.
func (n *names) answer(query []byte) []byte {
	const header, typeA, noSuchName = 12, 1, 3
	var labels []string
	at := header
	for at < len(query) && query[at] != 0 {
		next := min(at+1+int(query[at]), len(query))
		labels, at = append(labels, string(query[at+1:next])), next
	}
	end := at + 5 // after the empty label, the type and the class
	if end > len(query) {
		return nil
	}
	reply := append([]byte{query[0], query[1], 0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[header:end]...)
	switch ip := n.lookUp(strings.Join(labels, ".")); {
	case ip == nil:
		reply[3] |= noSuchName
	case query[at+2] == typeA:
		reply[7] = 1 // one record: the name of the question, type, class, TTL, length and address
		reply = append(append(reply, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 1, 0, 4), ip...)
	}
	return reply
}
