package doctor

import (
	"net/netip"

	"github.com/anodekv/anode/internal/hostnet"
)

func route(from, to netip.Addr) (Route, error) {
	r, err := hostnet.RouteTo(from, to)
	if err != nil {
		return Route{}, err
	}
	l, err := hostnet.LinkAt(r.Link)
	if err != nil {
		return Route{}, err
	}
	hops, err := hostnet.NextHops(l, map[netip.Addr]hostnet.Route{to: r})
	return Route{Device: l.Name, Local: r.Local, Resolved: hops[to] != nil}, err
}

func policies(self netip.Addr) (remote []netip.Prefix, err error) {
	all, err := hostnet.Policies()
	for _, p := range all {
		if p.Local.Contains(self) {
			remote = append(remote, p.Remote)
		}
	}
	return remote, err
}
