package server

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/health"
)

// blockedPorts are the ports of other nodes that answer by UDP and accept no TCP connections, with
// the reasons.
type blockedPorts struct {
	problems *health.Reported

	mu sync.Mutex
	of map[string]map[wire.Addr]error
}

// listen opens the port of a replica.
func (n *Node) listen(addr wire.Addr) (transport.Conn, error) {
	conn, err := transport.Listen(addr, transport.Options{
		DatagramBytes: n.cfg.DatagramBytes, PacketBytes: n.packetBytes, RecvBufferBytes: n.memory.Plan().Ring / ringPerBuffer,
		Keys: n.keys, Secrets: n.frameSecrets, PathChanged: n.pathChanged,
		Blocked: func(port wire.Addr, why error) { n.blocked.set(nodeAt(n.view(), port), port, why) },
	})
	if err != nil {
		return nil, err
	}
	return n.discovery.Load().gateway.Attach(conn), nil
}

// set records that a port of another node accepts no TCP connections or, if why is nil, that
// it accepts them again. All blocked ports of a node are one problem.
func (b *blockedPorts) set(node string, port wire.Addr, why error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.of[node] == nil {
		b.of[node] = map[wire.Addr]error{}
	}
	p := admin.Problem{Cause: admin.CauseTCPBlocked, Severity: admin.Warning, Member: node}
	if why == nil {
		if delete(b.of[node], port); len(b.of[node]) == 0 {
			b.problems.Remove(p)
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
	b.problems.Add(p)
}

// forget forgets the blocked ports that the replicas of the node no longer use. A port that
// is closed for good would never be reported as open.
func (b *blockedPorts) forget(v *gossip.View, replicas []*hosted) {
	b.mu.Lock()
	defer b.mu.Unlock()
	unused := func(port wire.Addr, _ error) bool {
		if v.Metadata.Resharding() && slices.Contains(slices.Concat(v.Members...), port) {
			return false // keys may move there
		}
		return !slices.ContainsFunc(replicas, func(s *hosted) bool {
			partners := slices.Concat(v.Topology.Groups[s.Shard].Members, v.Metadata.Wanted(wire.ShardID(s.Shard)))
			return slices.ContainsFunc(partners, func(name string) bool { return gossip.ReplicaAt(v.Bases[name], s.Shard) == port })
		})
	}
	for node, ports := range b.of {
		if maps.DeleteFunc(ports, unused); len(ports) == 0 {
			delete(b.of, node)
			b.problems.Remove(admin.Problem{Cause: admin.CauseTCPBlocked, Member: node})
		}
	}
}

// nodeAt returns the name of the node that has a replica at an address.
func nodeAt(v *gossip.View, addr wire.Addr) string {
	var nearest string
	for name, base := range v.Bases {
		if base.Addr() == addr.Addr() && base.Port() < addr.Port() && int(addr.Port()-base.Port()) <= len(v.Topology.Groups) && base.Port() > v.Bases[nearest].Port() {
			nearest = name
		}
	}
	if nearest != "" {
		return nearest
	}
	return addr.String()
}

// pathChanged logs what the path to another node carries, once for all of its shards. Clients are
// too many for the log.
func (n *Node) pathChanged(peer wire.Addr, now transport.Path) {
	name := nodeAt(n.view(), peer)
	if _, member := n.topology().Node(name); !member {
		return
	}
	if before, logged := n.paths.Swap(name, now); logged && before == now {
		return
	}
	if now.Narrow {
		n.cfg.Log.Warn("the network to another node loses large packets, and this node sends smaller ones; "+
			"give hosts, switches and routers the same MTU", "member", name, "datagram_bytes", now.Bytes)
	} else {
		n.cfg.Log.Info("the network to another node carries large packets again", "member", name, "datagram_bytes", now.Bytes)
	}
}
