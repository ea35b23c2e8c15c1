package doctor

import (
	"fmt"
	"net/netip"
)

// loopback finds a node that listens on loopback while other nodes are on other machines.
func (m *Machine) loopback(t Target) []Finding {
	if len(t.Ports) == 0 || !t.Ports[0].Addr().IsLoopback() {
		return nil
	}
	for _, member := range t.Members {
		if !member.IsLoopback() && m.Bind(netip.AddrPortFrom(member, 0)) != nil {
			return []Finding{ok("address", "%v", t.Ports[0].Addr()).fail(
				fmt.Sprintf("the node listens on loopback, and the node at %v cannot reach it there", member),
				"give the name of this host its address in the network, in /etc/hosts; or write that address in the configuration files")}
		}
	}
	return nil
}
