package netns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/anodekv/anode/bench/netns/dns"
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
				go func() { _ = dns.Serve(socket, n.lookUp) }() // until Close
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

func (n *Names) lookUp(host string) netip.Addr {
	for _, node := range n.lab.Nodes() {
		if node.Name+domain == host {
			return netip.MustParseAddr(node.IP)
		}
	}
	return netip.Addr{}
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
