package baseport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// Open returns a connection that reaches the address family of a server. how is a name that
// [keyfile.CheckTransport] accepts.
func Open(how string, server wire.Addr, keys wire.Keys, o transport.Options) (transport.Conn, error) {
	local := netip.AddrPortFrom(netip.IPv6Unspecified(), 0)
	if server.Addr().Is4() {
		local = netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	}
	switch how {
	case "udp":
		return transport.Open(local, o)
	case "tcp":
		return transport.OpenTCP(keys), nil
	}
	return transport.OpenAuto(local, o, keys), nil
}

// Resolver finds the addresses of base ports.
type Resolver struct {
	// Env is the process. The default is the real one.
	Env env.Env
	// LookUp, if set, replaces that of Env. It is called concurrently.
	LookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Servers resolves servers at the same time, and divides them by family. The first list has the
// first server, at its IPv4 address if it has one. It fails only if it can resolve none.
func (r Resolver) Servers(ctx context.Context, servers []string) (first, other []wire.Addr, err error) {
	found, failed := make([][]wire.Addr, len(servers)), make([]error, len(servers))
	env.Each(env.Of(r.Env), len(servers), func(i int) {
		host, port, err := keyfile.SplitServer(servers[i])
		if err == nil {
			found[i], err = r.both(ctx, host, port, hosts.IPv4)
		}
		failed[i] = err
	})
	for _, addr := range slices.Concat(found...) {
		if len(first) == 0 || first[0].Addr().Is4() == addr.Addr().Is4() {
			first = append(first, addr)
		} else {
			other = append(other, addr)
		}
	}
	if len(first) == 0 {
		return nil, nil, cmp.Or(errors.Join(failed...), errors.New("no server is named"))
	}
	return first, other, nil
}

// Node returns the address of a host, of the preferred family if it has one.
func (r Resolver) Node(ctx context.Context, host string, port uint16, prefer hosts.Family) (wire.Addr, error) {
	addrs, err := r.both(ctx, host, port, prefer)
	return cmp.Or(addrs...), err
}

// both returns a host's address of each family that it has, that of the preferred one first.
func (r Resolver) both(ctx context.Context, host string, port uint16, prefer hosts.Family) (addrs []wire.Addr, err error) {
	if r.LookUp == nil {
		r.LookUp = env.Of(r.Env).LookUp
	}
	ip, err := netip.ParseAddr(host)
	all := []netip.Addr{ip}
	if err != nil {
		if all, err = r.LookUp(ctx, "ip", host); err != nil {
			return nil, fmt.Errorf("server %q: %w", host, err)
		}
	}
	for _, f := range []hosts.Family{prefer, prefer.Other()} {
		if ip := hosts.First(all, f); ip.IsValid() {
			addrs = append(addrs, netip.AddrPortFrom(ip, port))
		}
	}
	if len(addrs) == 0 {
		return nil, fmt.Errorf("server %q: %w; %w", host, keyfile.ErrBadServer, hosts.ErrLinkLocal)
	}
	return addrs, nil
}
