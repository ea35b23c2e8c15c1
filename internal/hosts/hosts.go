// Package hosts finds the addresses of a cluster's hosts. A node has one socket for each port, so
// all nodes must use one address family, and must choose the same one without talking:
//
//   - If hosts are written as addresses, those decide.
//   - Otherwise the cluster uses IPv4, unless some name has only IPv6 and no name has an IPv4
//     address outside loopback. Many systems give their own name such a loopback address.
package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// Family is an address family. The zero value means that none is chosen.
type Family uint8

// The families.
const (
	IPv4 Family = 4
	IPv6 Family = 6
)

func (f Family) String() string { return fmt.Sprintf("IPv%d", uint8(f)) }

// Other returns the other family.
func (f Family) Other() Family { return IPv4 + IPv6 - f }

// FamilyOf returns the family of a valid address. An IPv4 address in its mapped form is IPv4.
func FamilyOf(ip netip.Addr) Family {
	if ip.Unmap().Is4() {
		return IPv4
	}
	return IPv6
}

// Written returns the family of the hosts that are written as addresses, or 0 if all are names. If
// they are of both families, it returns IPv4 and mixed.
func Written(hosts []string) (f Family, mixed bool) {
	seen := map[Family]bool{}
	for _, host := range hosts {
		if ip, err := netip.ParseAddr(host); err == nil {
			f, seen[FamilyOf(ip)] = FamilyOf(ip), true
		}
	}
	if len(seen) > 1 {
		return IPv4, true
	}
	return f, false
}

var (
	// ErrFamily means that a host has no address of the family that the cluster uses.
	ErrFamily = errors.New("all nodes of a cluster need addresses of one family")
	// ErrLinkLocal means that an address is valid on one link only.
	ErrLinkLocal = errors.New("a link-local address or a zone means something else on each host: use a global or unique local address, such as fd00::1")

	errNone  = errors.New("no address")
	errAlone = errors.New("it has only an IPv6 address, and no other name shows yet that the cluster uses IPv6")
)

// Check returns [ErrLinkLocal] for an address that a node cannot have.
func Check(ip netip.Addr) error {
	if ip.Zone() != "" || ip.Unmap().Is6() && ip.IsLinkLocalUnicast() {
		return ErrLinkLocal
	}
	return nil
}

// First returns the first address of a family that a node can have, or an invalid one.
func First(ips []netip.Addr, f Family) netip.Addr {
	for _, ip := range ips {
		if ip.IsValid() && FamilyOf(ip) == f && Check(ip) == nil {
			return ip.Unmap()
		}
	}
	return netip.Addr{}
}

// Result is the address of a host, or why there is none.
type Result struct {
	Addr netip.Addr
	Err  error
}

// Resolver resolves the hosts of one cluster. It keeps the family once it has returned an address.
// Only one goroutine may use it.
type Resolver struct {
	// LookUp, if set, replaces [net.Resolver.LookupNetIP] of the system. It is called concurrently.
	LookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)

	family Family
}

// Resolve looks up hosts at the same time. The first call must name all hosts of the cluster, and
// later ones at least those that are not resolved.
func (r *Resolver) Resolve(ctx context.Context, hosts []string) []Result {
	if r.family == 0 {
		r.family, _ = Written(hosts)
	}
	results := make([]Result, len(hosts))
	r.fill(ctx, cmp.Or(r.family, IPv4), hosts, results)
	if r.family == 0 {
		if r.family = choose(results); r.family == IPv6 {
			r.fill(ctx, IPv6, hosts, results)
		}
	}
	for i := range results {
		if r.family == 0 && results[i].Addr.IsValid() {
			results[i].Err = errAlone
		}
		if results[i].Err != nil {
			results[i].Addr = netip.Addr{}
		}
	}
	return results
}

// choose returns the family of a cluster, from its results for IPv4.
func choose(results []Result) Family {
	has := func(is func(netip.Addr) bool) bool {
		return slices.ContainsFunc(results, func(r Result) bool { return is(r.Addr) })
	}
	resolved := slices.DeleteFunc(slices.Clone(results), func(r Result) bool { return !r.Addr.IsValid() })
	switch {
	case has(netip.Addr.Is6) && len(resolved) == 1 && len(results) > 1:
		return 0 // while machines start, dynamic DNS may have an AAAA record before the A record
	case has(netip.Addr.Is6) && !has(func(ip netip.Addr) bool { return ip.Is4() && !ip.IsLoopback() }):
		return IPv6
	case has(netip.Addr.Is4):
		return IPv4
	}
	return 0
}

// fill looks up the hosts that have no address of the family yet. A host that has only the other
// family gets that address and an error.
func (r *Resolver) fill(ctx context.Context, f Family, hosts []string, results []Result) {
	var wg sync.WaitGroup
	for i, host := range hosts {
		res := &results[i]
		if res.Addr.IsValid() && FamilyOf(res.Addr) == f {
			res.Err = nil
			continue
		}
		wg.Go(func() {
			// A name service that fails has not said that the name lacks the family.
			if res.Addr, res.Err = r.lookUp(ctx, f, host); !absent(res.Err) {
				return
			}
			switch ip, err := r.lookUp(ctx, f.Other(), host); {
			case err == nil:
				*res = Result{ip, fmt.Errorf("it has only the %v address %v, and the cluster uses %v: %w", f.Other(), ip, f, ErrFamily)}
			case errors.Is(err, ErrLinkLocal):
				res.Err = err
			}
		})
	}
	wg.Wait()
}

func (r *Resolver) lookUp(ctx context.Context, f Family, host string) (netip.Addr, error) {
	lookUp := r.LookUp
	if lookUp == nil {
		lookUp = system
	}
	ips, err := lookUp(ctx, fmt.Sprintf("ip%d", uint8(f)), host)
	if err != nil {
		return netip.Addr{}, err
	}
	if ip := First(ips, f); ip.IsValid() {
		return ip, nil
	}
	if i := slices.IndexFunc(ips, func(ip netip.Addr) bool { return Check(ip) != nil }); i >= 0 {
		return netip.Addr{}, fmt.Errorf("it has only the address %v: %w", ips[i], ErrLinkLocal)
	}
	return netip.Addr{}, errNone
}

func system(ctx context.Context, network, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	return LookUp(ctx, network, host)
}

// absent reports whether the name service has answered that there is no such address.
func absent(err error) bool {
	var dns *net.DNSError
	var unsuitable *net.AddrError
	return errors.Is(err, errNone) || errors.As(err, &dns) && dns.IsNotFound || errors.As(err, &unsuitable)
}
