package doctor

import (
	"fmt"
	"strconv"
)

// trackedFlows warns if the table of a stateful firewall is half full. Each client has a flow to
// each replica that it uses, and Linux drops the packets of flows for which the table has no room.
func (m *Machine) trackedFlows() []Finding {
	const setting = "proc/sys/net/netfilter/nf_conntrack_"
	flows, _ := strconv.Atoi(m.read(setting + "count")) // both are 0 without connection tracking
	limit, _ := strconv.Atoi(m.read(setting + "max"))
	if limit == 0 || flows < limit/2 {
		return nil
	}
	f := ok("conntrack", "%d of %d flows", flows, limit)
	return []Finding{f.warn("when the table is full, the host drops the packets of new clients",
		fmt.Sprintf("sysctl -w net.netfilter.nf_conntrack_max=%d, or add notrack rules for the node's ports", 4*limit))}
}
