package hostnet

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// The kernel explains a refusal only to those who ask for extended acknowledgements. The library
// has no other switch for them.
func init() { nl.EnableErrorMessageReporting = true }

// Link is a network interface.
type Link struct {
	net.Interface
	// Ethernet: its packets have an Ethernet header, as those of a loopback have.
	Ethernet bool
	// NoARP: it resolves no addresses, like a dummy device.
	NoARP bool
	// Carrier: it is up, and has a link.
	Carrier bool
}

// Loopback reports whether the interface is a loopback.
func (l *Link) Loopback() bool { return l.Flags&net.FlagLoopback != 0 }

// LinkAt returns the interface with an index. Unlike package net it does not list all others.
func LinkAt(index int) (*Link, error) {
	l, err := netlink.LinkByIndex(index)
	if err != nil {
		return nil, fmt.Errorf("interface %d: %w", index, err)
	}
	return linkOf(l.Attrs()), nil
}

// Removed reports whether an interface is known to exist no longer.
func Removed(index int) bool {
	_, err := netlink.LinkByIndex(index)
	return errors.As(err, new(netlink.LinkNotFoundError))
}

// LinkNamed returns the interface with a name.
func LinkNamed(name string) (*Link, error) {
	l, err := netlink.LinkByName(name)
	if err != nil {
		return nil, fmt.Errorf("interface %s: %w", name, err)
	}
	return linkOf(l.Attrs()), nil
}

func linkOf(a *netlink.LinkAttrs) *Link {
	return &Link{
		Interface: net.Interface{Index: a.Index, MTU: a.MTU, Name: a.Name, HardwareAddr: a.HardwareAddr, Flags: a.Flags},
		Ethernet:  a.EncapType == "ether" || a.EncapType == "loopback",
		NoARP:     a.RawFlags&unix.IFF_NOARP != 0,
		Carrier:   a.RawFlags&unix.IFF_LOWER_UP != 0,
	}
}

// Driver returns the name of an interface's driver, or nothing. It asks the driver first, because
// /sys shows the network namespace of the process that mounted it.
func Driver(device string) string {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		defer func() { _ = unix.Close(fd) }()
		var info *unix.EthtoolDrvinfo
		if info, err = unix.IoctlGetEthtoolDrvinfo(fd, device); err == nil {
			return unix.ByteSliceToString(info.Driver[:])
		}
	}
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENODEV) {
		return "" // that is an answer
	}
	at, err := os.Readlink(filepath.Join("/sys/class/net", device, "device", "driver"))
	if err != nil {
		return ""
	}
	return filepath.Base(at)
}

// Route is the way of a packet out of this host.
type Route struct {
	// Link is the index of the interface.
	Link int
	// NextHop is the router, or the destination itself. It is invalid if the route adds headers.
	NextHop netip.Addr
	// Local: the destination is this host.
	Local bool
}

// RouteTo returns the route of packets between two addresses. from is an address of this host, or
// invalid.
func RouteTo(from, to netip.Addr) (Route, error) {
	var o netlink.RouteGetOptions
	if from.IsValid() {
		o.SrcAddr = from.Unmap().AsSlice()
	}
	all, err := netlink.RouteGetWithOptions(to.Unmap().AsSlice(), &o)
	if err == nil && len(all) == 0 {
		err = unix.ENETUNREACH
	}
	if err != nil {
		return Route{}, fmt.Errorf("no route to %v: %w", to, err)
	}
	r := &all[0]
	found := Route{Link: r.LinkIndex, NextHop: to.Unmap().WithZone(""), Local: r.Type == unix.RTN_LOCAL}
	via, _ := r.Via.(*netlink.Via) // an IPv4 route over an IPv6 router
	switch {
	case r.Encap != nil:
		found.NextHop = netip.Addr{}
	case via != nil:
		found.NextHop = addrOf(via.Addr)
	case r.Gw != nil:
		found.NextHop = addrOf(r.Gw)
	}
	return found, nil
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

// resolved are the states of a neighbour in which the system uses its hardware address.
const resolved = unix.NUD_REACHABLE | unix.NUD_STALE | unix.NUD_DELAY | unix.NUD_PROBE | unix.NUD_PERMANENT | unix.NUD_NOARP

// Neighbours returns the known hardware addresses of other hosts on an interface, of both address
// families.
func Neighbours(index int) (map[netip.Addr]net.HardwareAddr, error) {
	all, err := netlink.NeighList(index, netlink.FAMILY_ALL)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // each entry is right anyway
		return nil, fmt.Errorf("the neighbours of interface %d: %w", index, err)
	}
	table := map[netip.Addr]net.HardwareAddr{}
	for i := range all {
		n := &all[i]
		unicast := len(n.HardwareAddr) == 6 && n.HardwareAddr[0]&1 == 0
		if a := addrOf(n.IP); a.IsValid() && unicast && n.State&resolved != 0 {
			table[a] = n.HardwareAddr
		}
	}
	return table, nil
}

// NextHops returns for each destination the hardware address to which an interface sends its
// packets. It leaves out those that are not resolved, or are reached through another interface.
func NextHops(out *Link, routes map[netip.Addr]Route) (map[netip.Addr]net.HardwareAddr, error) {
	var table map[netip.Addr]net.HardwareAddr
	if !out.Loopback() {
		var err error
		if table, err = Neighbours(out.Index); err != nil {
			return nil, err
		}
	}
	hops := map[netip.Addr]net.HardwareAddr{}
	for to, r := range routes {
		switch {
		case r.Local && out.Loopback():
			hops[to] = make(net.HardwareAddr, 6)
		case !r.Local && r.Link == out.Index && table[r.NextHop] != nil:
			hops[to] = table[r.NextHop]
		}
	}
	return hops, nil
}
