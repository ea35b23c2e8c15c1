package server

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/admin"
)

// blockedPorts are the ports of other nodes that answer by UDP and accept no TCP connections, with
// the reasons.
type blockedPorts struct {
	mu sync.Mutex
	of map[string]map[wire.Addr]error
}

// listen opens the port of a replica.
func (n *Node) listen(addr wire.Addr) (transport.Conn, error) {
	conn, err := transport.Listen(addr, transport.Options{
		DatagramBytes: n.cfg.DatagramBytes, Keys: n.keys, Secrets: n.frameSecrets, Blocked: n.tcpBlocked, PathChanged: n.pathChanged,
	})
	if err != nil {
		return nil, err
	}
	return n.discovery.Load().gateway.Attach(conn), nil
}

// tcpBlocked records that a port of another node accepts no TCP connections or, if why is nil, that
// it accepts them again. All blocked ports of a node are one problem.
func (n *Node) tcpBlocked(port wire.Addr, why error) {
	b, node := &n.blocked, n.nodeAt(port)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.of == nil {
		b.of = map[string]map[wire.Addr]error{}
	}
	if b.of[node] == nil {
		b.of[node] = map[wire.Addr]error{}
	}
	p := admin.Problem{Cause: admin.CauseTCPBlocked, Severity: admin.Warning, Member: node}
	if why == nil {
		if delete(b.of[node], port); len(b.of[node]) == 0 {
			n.Solved(p)
			return
		}
	} else {
		b.of[node][port] = why
	}
	var ports []string
	for _, a := range slices.SortedFunc(maps.Keys(b.of[node]), wire.Addr.Compare) {
		ports = append(ports, a.String())
		why = b.of[node][a]
	}
	p.Text = fmt.Sprintf("node %s answers by UDP and takes no TCP connections at %s (%v): large entries are sent to it in datagrams, "+
		"which is slower; open its ports for TCP, too, in the firewalls between the nodes", node, strings.Join(ports, ", "), why)
	p.Resolved = fmt.Sprintf("node %s takes TCP connections again", node)
	n.Report(p)
}

// forgetBlocked forgets the blocked ports that the replicas of the node no longer use. A port that
// is closed for good would never be reported as open.
func (n *Node) forgetBlocked(v *view) {
	b := &n.blocked
	b.mu.Lock()
	defer b.mu.Unlock()
	unused := func(port wire.Addr, _ error) bool {
		if v.directory.Resharding() && slices.Contains(slices.Concat(v.members(v.bases)...), port) {
			return false // keys may move there
		}
		return !slices.ContainsFunc(n.hosted.all(), func(s *hosted) bool {
			partners := slices.Concat(v.topology.Groups[s.Group].Members, v.directory.Wanted(wire.GroupID(s.Group)))
			return slices.ContainsFunc(partners, func(name string) bool { return replicaAt(v.bases[name], s.Group) == port })
		})
	}
	for node, ports := range b.of {
		if maps.DeleteFunc(ports, unused); len(ports) == 0 {
			delete(b.of, node)
			n.Solved(admin.Problem{Cause: admin.CauseTCPBlocked, Member: node})
		}
	}
}

// nodeAt returns the name of the node that has a replica at an address.
func (n *Node) nodeAt(addr wire.Addr) string {
	v := n.view()
	var nearest string
	for name, base := range v.bases {
		if base.Addr() == addr.Addr() && base.Port() < addr.Port() && int(addr.Port()-base.Port()) <= len(v.topology.Groups) && base.Port() > v.bases[nearest].Port() {
			nearest = name
		}
	}
	if nearest != "" {
		return nearest
	}
	return addr.String()
}
