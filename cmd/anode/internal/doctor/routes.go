package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Route is the way to a member.
type Route struct {
	Device string
	// Local: the member is on this host. Resolved: the hardware address of the member, or of the
	// router to it, is known.
	Local, Resolved bool
}

// self returns the address of the node, which is invalid without a configuration.
func (t *Target) self() netip.Addr {
	if len(t.Ports) == 0 {
		return netip.Addr{}
	}
	return t.Ports[0].Addr()
}

// routedDevice returns the interface through which most members on other hosts are reached, to
// which the node attaches the programs. Without such members it returns t.Device.
func routedDevice(t *Target, route func(from, to netip.Addr) (Route, error)) string {
	best, members := t.Device, map[string]int{}
	for _, a := range t.Members {
		if r, err := route(t.self(), a); err == nil && !r.Local {
			if members[r.Device]++; members[r.Device] > members[best] {
				best = r.Device
			}
		}
	}
	return best
}

// neighbours checks whether the other nodes are reached through the interface. The broadcast
// offload needs that, and their hardware addresses or those of the routers.
func (m *Machine) neighbours(d Device, t Target) Finding {
	const check = "members"
	switch {
	case len(t.Members) == 0:
		return ok(check, "not checked without --config")
	case d.Loopback && t.self().IsLoopback():
		return ok(check, "%d, all on this machine", len(t.Members))
	}
	var unrouted, far, silent []string
	for _, a := range t.Members {
		switch r, err := m.Route(t.self(), a); {
		case err != nil:
			unrouted = append(unrouted, a.String())
		case r.Local: // another node of this machine
		case r.Device != d.Name:
			far = append(far, fmt.Sprintf("%v is reached through %s", a, r.Device))
		case !r.Resolved:
			silent = append(silent, a.String())
		}
	}
	f := ok(check, "%d of %d are reached through %s", len(t.Members)-len(unrouted)-len(far)-len(silent), len(t.Members), d.Name)
	switch {
	case len(unrouted) > 0:
		return f.warn("there is no route to "+strings.Join(unrouted, ", "), "look at `ip route get "+unrouted[0]+"`")
	case len(far) > 0:
		return f.warn(strings.Join(far, ", ")+": its shards have no broadcast offload", "route to all nodes through "+d.Name+", or bond the cards")
	case len(silent) > 0:
		return f.warn(strings.Join(silent, ", ")+" does not answer, or has no entry in the neighbour table",
			fmt.Sprintf("for a in %s; do ping -c 1 $a; done", strings.Join(silent, " ")))
	}
	return f
}

// ipsec checks for policies that the programs would bypass.
func (m *Machine) ipsec(t Target) []Finding {
	const check = "ipsec"
	if !t.self().IsValid() || t.self().IsLoopback() {
		return nil
	}
	remote, err := m.Policies(t.self())
	if err != nil {
		return []Finding{ok(check, "not checked: %v", err)}
	}
	f := ok(check, "%d policies for %v", len(remote), t.self())
	for _, a := range t.Members {
		if slices.ContainsFunc(remote, func(p netip.Prefix) bool { return p.Contains(a) }) {
			return []Finding{f.fail(fmt.Sprintf("a policy covers the member %v, so the node uses no offloads", a), "set offload: off, or encrypt with MACsec")}
		}
	}
	if len(remote) > 0 {
		f = f.warn(fmt.Sprintf("a policy for %v may cover clients, so followers do not acknowledge in the kernel", remote[0]),
			"give the node an address that no policy covers")
	}
	return []Finding{f}
}
