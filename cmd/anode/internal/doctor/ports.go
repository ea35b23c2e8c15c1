package doctor

import (
	"errors"
	"fmt"
	"net/netip"
	"syscall"
)

// ports checks whether the ports of the node are free: its base port, and one for each replica.
func (m *Machine) ports(t Target) Finding {
	const check = "ports"
	if t.Running {
		return ok(check, "%d, used by the running node", len(t.Ports))
	}
	all := t.Ports
	if len(all) == 0 {
		all = []netip.AddrPort{netip.AddrPortFrom(netip.IPv4Unspecified(), 0)}
	}
	for _, at := range all {
		err := m.Bind(at)
		if err == nil {
			continue
		}
		f := ok(check, "%v: %v", at, err)
		if errors.Is(err, syscall.EADDRINUSE) {
			return f.fail("another program uses the port", fmt.Sprintf("find it with ss -ltunp 'sport = :%d' and stop it, or change the port of the node", at.Port()))
		}
		return f.fail("the node cannot use this address on this machine", "compare with ip -brief address; ANODE_NODE or --node says which node this is")
	}
	if len(t.Ports) == 0 {
		return ok(check, "available")
	}
	return ok(check, "%d, all free", len(all))
}
