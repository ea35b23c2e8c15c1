package client

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/access"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/login"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos/wire"
)

// otherFamilyAfter is the head start of the first address family, as in RFC 8305.
const otherFamilyAfter = 250 * time.Millisecond

// resolveAll resolves the addresses of the servers, and divides them by family. The first list has
// the first server, at its IPv4 address if it has one. It fails only if it can resolve none.
func resolveAll(ctx context.Context, servers []string) (first, other []wire.Addr, err error) {
	var failed []error
	for _, server := range servers {
		host, port, err := access.SplitServer(server)
		var ips []netip.Addr
		if err == nil {
			ips, err = lookUp(ctx, host, hosts.IPv4)
		}
		failed = append(failed, err)
		for _, ip := range ips {
			if addr := netip.AddrPortFrom(ip, port); len(first) == 0 || first[0].Addr().Is4() == ip.Is4() {
				first = append(first, addr)
			} else {
				other = append(other, addr)
			}
		}
	}
	if len(first) == 0 {
		return nil, nil, errors.Join(failed...)
	}
	return first, other, nil
}

// resolveAgain is how often a client that is being opened resolves its servers.
const resolveAgain = 2 * time.Second

// withMoved adds the present addresses of the servers to those that have not answered, if they are
// of the same family. The nodes may have moved since the names were resolved.
func withMoved(ctx context.Context, asked []wire.Addr, servers []string) []wire.Addr {
	ctx, cancel := context.WithTimeout(ctx, resolveAgain/4)
	defer cancel()
	first, other, _ := resolveAll(ctx, servers) // the known addresses stay
	for _, addr := range append(first, other...) {
		if addr.Addr().Is4() == asked[0].Addr().Is4() && !slices.Contains(asked, addr) {
			asked = append(slices.Clip(asked), addr)
		}
	}
	return asked
}

// resolve returns the address of a host, of the preferred family if it has one.
func resolve(ctx context.Context, host string, port uint16, prefer hosts.Family) (wire.Addr, error) {
	ips, err := lookUp(ctx, host, prefer)
	if err != nil {
		return wire.Addr{}, err
	}
	return netip.AddrPortFrom(ips[0], port), nil
}

// lookUp returns a host's address of each family that it has, that of the preferred one first.
func lookUp(ctx context.Context, host string, prefer hosts.Family) (ips []netip.Addr, err error) {
	ip, err := netip.ParseAddr(host)
	all := []netip.Addr{ip}
	if err != nil {
		if all, err = hosts.LookUp(ctx, "ip", host); err != nil {
			return nil, fmt.Errorf("server %q: %w", host, err)
		}
	}
	for _, f := range []hosts.Family{prefer, prefer.Other()} {
		if ip := hosts.First(all, f); ip.IsValid() {
			ips = append(ips, ip)
		}
	}
	if len(ips) == 0 {
		return nil, fmt.Errorf("server %q: %w; %w", host, access.ErrBadServer, hosts.ErrLinkLocal)
	}
	return ips, nil
}

// hostNames returns the hosts of the nodes, as they are written.
func (d *discovery) hostNames() (all []string) {
	for _, n := range d.known.Topology.Nodes {
		all = append(all, n.Host)
	}
	return all
}

// findFamily returns the family at which the nodes listen, once one has answered. The other end of
// a tunnel may be a proxy, so there the client chooses as the nodes do.
func (d *discovery) findFamily(ctx context.Context) hosts.Family {
	switch written, _ := hosts.Written(d.hostNames()); {
	case written != 0:
		return written
	case !d.answeredByIPv6:
		return hosts.IPv4
	case !tunneled(d.conn):
		return hosts.IPv6
	}
	ctx, cancel := context.WithTimeout(ctx, familyWait)
	defer cancel()
	for _, found := range new(hosts.Resolver).Resolve(ctx, d.hostNames()) {
		if found.Err == nil {
			return hosts.FamilyOf(found.Addr)
		}
	}
	return hosts.IPv6
}

// askEither asks for the topology at addresses of both families, because a name can have both and
// nodes listen at one. The connection is open for the first. If the other one answers first,
// askEither replaces the connection.
func (d *discovery) askEither(ctx context.Context, first, other []wire.Addr) error {
	race, end := context.WithCancel(ctx)
	defer end()
	scout := &discovery{cfg: d.cfg, keys: d.keys, nonce: d.nonce, login: login.NewClient(d.keys), monitor: d.monitor}
	scouted := make(chan error, 1)
	go func() {
		err := scout.askLater(race, other)
		if err == nil || errors.Is(err, login.ErrRevoked) {
			end()
		}
		scouted <- err
	}()
	err := d.ask(race, first)
	end()
	switch otherErr := <-scouted; {
	case err == nil:
		return nil
	case otherErr != nil && scout.heard && !d.heard:
		return otherErr
	case otherErr != nil:
		return err
	}
	if written, _ := hosts.Written(scout.hostNames()); written == hosts.FamilyOf(first[0].Addr()) {
		return d.ask(ctx, first) // a proxy has answered
	}
	conn, err := d.open(other[0])
	if err != nil {
		return err
	}
	_ = d.conn.Close() // it has carried nothing but questions
	d.conn, d.proof = conn, 0
	return d.ask(ctx, other)
}

// askLater asks for the topology after the head start, on a connection that it closes again.
func (d *discovery) askLater(ctx context.Context, servers []wire.Addr) (err error) {
	if !wait.Sleep(ctx, otherFamilyAfter) {
		return ctx.Err()
	}
	if d.conn, err = d.open(servers[0]); err != nil {
		return err
	}
	defer d.conn.Close()
	return d.ask(ctx, servers)
}
