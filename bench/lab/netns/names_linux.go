package netns

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// domain ends the names of all hosts. Nobody can register it.
	domain = ".anode.test"
	// nameServer is in each namespace, so that network faults do not affect it.
	nameServer = "127.0.0.1:53"
)

// Names is a name server for the hosts of a lab. It belongs to this process.
type Names struct {
	lab     *Lab
	sockets []net.PacketConn
}

// ServeNames gives each host a name that follows its address. From then on [Lab.Servers] returns
// these names, and new processes of the lab can resolve them. With nodesToo, the configuration
// files have names instead of addresses.
func (l *Lab) ServeNames(nodesToo bool) (*Names, error) {
	n := &Names{lab: l}
	for _, member := range l.members() {
		err := inside(l.state.Config.space(member), func() error {
			socket, err := net.ListenPacket("udp", nameServer)
			if err == nil {
				n.sockets = append(n.sockets, socket)
				go n.serve(socket)
			}
			return err
		})
		if err != nil {
			return nil, errors.Join(fmt.Errorf("name server of %s: %w", member, err), n.Close())
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state.Named, l.state.NodesNamed = true, nodesToo
	if err := errors.Join(os.WriteFile(l.resolvConf(), []byte("nameserver 127.0.0.1\n"), 0o600), l.state.save()); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// Resolver returns a resolver for the process that is the clients, see [Config.Here].
func (*Names) Resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", nameServer)
	}}
}

// Close ends the name server.
func (n *Names) Close() (err error) {
	for _, s := range n.sockets {
		err = errors.Join(err, s.Close())
	}
	return err
}

func (n *Names) serve(socket net.PacketConn) {
	for b := make([]byte, 512); ; {
		size, from, err := socket.ReadFrom(b)
		if err != nil {
			return // closed
		}
		if reply := answerQuery(b[:size], n.lab.Nodes()); reply != nil {
			_, _ = socket.WriteTo(reply, from) // the resolver asks again
		}
	}
}

// answerQuery returns the reply to a DNS query with one question (RFC 1035), or nil if it is
// malformed.
func answerQuery(query []byte, nodes []Node) []byte {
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
	i := slices.IndexFunc(nodes, func(n Node) bool { return n.Name+domain == strings.Join(labels, ".") })
	if i < 0 {
		reply[3] |= noSuchName
		return reply
	}
	addr, kind := netip.MustParseAddr(nodes[i].IP), binary.BigEndian.Uint16(query[at+1:])
	if kind == typeA && addr.Is4() || kind == typeAAAA && addr.Is6() {
		reply[7] = 1 // one record: it points to the name in the question, and must not be cached
		reply = slices.Concat(reply, []byte{0xc0, headerBytes, 0, byte(kind), 0, 1, 0, 0, 0, 0, 0, byte(addr.BitLen() / 8)}, addr.AsSlice())
	}
	return reply
}

func (l *Lab) resolvConf() string { return filepath.Join(l.Dir(), "resolv.conf") }

// execIn returns the arguments of ip that run a program in a member's namespace. The program
// replaces ip, so it has the same process ID. The caller holds the lock.
func (l *Lab) execIn(member string, program ...string) []string {
	args := []string{"netns", "exec", l.state.Config.space(member)}
	if l.state.Named { // ip makes a mount namespace, so no other process sees this mount
		args = append(args, "sh", "-c", `mount --no-mtab --bind "$0" /etc/resolv.conf && exec "$@"`, l.resolvConf())
	}
	return append(args, program...)
}
