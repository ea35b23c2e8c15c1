package server

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
)

// reportLoopback reports nodes whose host is a loopback address here, while other nodes are on
// other machines. Debian and Ubuntu cause that: they give the machine's own name the address
// 127.0.1.1 in /etc/hosts.
func (n *Node) reportLoopback() {
	v := n.view()
	nodes := v.topology.Nodes
	var remote []string
	known, loopback := 0, slices.ContainsFunc(nodes, func(node shard.Node) bool { return v.bases[node.Name].Addr().IsLoopback() })
	for _, node := range nodes {
		if ip := v.bases[node.Name].Addr(); ip.IsValid() {
			known++
			if loopback && !ofThisMachine(ip) {
				remote = append(remote, fmt.Sprintf("%s (%v)", node.Name, ip))
			}
		}
	}
	for _, node := range nodes {
		p := admin.Problem{Cause: admin.CauseLoopback, Severity: admin.Warning}
		who, at := "this node listens at", v.bases[node.Name]
		if node.Name != n.cfg.Name {
			p.Member, who = node.Name, "this node looks for "+node.Name+" at"
		} else if len(remote) == known-1 {
			p.Severity = admin.Failure // no other node can reach it
		}
		if len(remote) == 0 || !at.Addr().IsLoopback() {
			n.Solved(p)
			continue
		}
		fix := "write"
		if _, err := netip.ParseAddr(node.Host); err != nil {
			fix = fmt.Sprintf("on this machine the name %s means %v: correct that in /etc/hosts or in the name service, or write", node.Host, at.Addr())
		}
		p.Text = fmt.Sprintf("%s %v, on loopback, which other machines cannot reach, and there are nodes elsewhere: %s; %s the address of "+
			"the host of %s in the configuration files; then restart this node", who, at, strings.Join(remote, ", "), fix, node.Name)
		n.Report(p)
	}
}

// ofThisMachine reports whether an address is one of this machine's.
func ofThisMachine(ip netip.Addr) bool {
	if ip.IsLoopback() || ip.IsUnspecified() {
		return true
	}
	own, _ := net.InterfaceAddrs() // without the list, all other addresses count as remote
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == ip.WithZone("")
	})
}
