package conn

import (
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/baseport"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/topology"
)

// basePort is a place where the client asks for the metadata. The loop's mu protects it.
type basePort struct {
	host  string
	port  uint16
	roles role
	addr  wire.Addr // not valid while it is not known
	// looking: the name is being resolved. lookedAt is when that last began.
	looking  bool
	lookedAt wire.Time

	// nonce is that of the last question. awaited: the client's cluster has not answered since.
	nonce    wire.View
	awaited  bool
	distance distance
	// mode is that of its last answer for the client's cluster.
	mode wire.Encryption

	// bootstrap is that of the answer in the present round, or 0. members are the nodes of its
	// cluster, if that is of another bootstrap.
	bootstrap uint64
	members   []topology.Node
}

// role says why the client knows a base port. One port can have several.
type role uint8

const (
	roleNode   role = 1 << iota // it is a node of the topology
	roleMember                  // and has a replica
	roleServer                  // it is in the configuration
	roleLead                    // it is a node of another bootstrap, which may be the successor
)

// basePorts are all places where a client asks.
type basePorts []*basePort

func (all basePorts) find(host string, port uint16) *basePort {
	if i := slices.IndexFunc(all, func(n *basePort) bool { return n.port == port && n.host == host }); i >= 0 {
		return all[i]
	}
	return nil
}

// concerns reports whether a datagram is the answer of a base port, or is about logins.
func (all basePorts) concerns(in *transport.Datagram) bool {
	if k := wire.KindOf(in.Data); k == wire.KindTopologyReply || k == wire.KindChallenge {
		return slices.ContainsFunc(all, func(n *basePort) bool { return n.addr == in.Addr })
	}
	return login.Concerns(in.Data)
}

// add gives a role to a port, which may be new.
func (all *basePorts) add(host string, port uint16, r role) *basePort {
	n := all.find(host, port)
	if n == nil {
		n = &basePort{host: host, port: port, awaited: true, lookedAt: -wire.Time(times.DoubtLookUp)}
		if ip, err := netip.ParseAddr(host); err == nil {
			n.addr = netip.AddrPortFrom(ip.Unmap(), port)
		}
		*all = append(*all, n)
	}
	n.roles |= r
	return n
}

// assign lets change give some roles anew, and drops the ports that are left without one.
func (all *basePorts) assign(r role, change func()) {
	for _, n := range *all {
		n.roles &^= r
	}
	change()
	*all = slices.DeleteFunc(*all, func(n *basePort) bool { return n.roles == 0 })
}

// setNodes takes the nodes of a topology.
func (all *basePorts) setNodes(t *topology.Topology) {
	all.assign(roleNode|roleMember, func() {
		for _, node := range t.Nodes {
			if n := all.add(node.Host, node.Port, roleNode); len(t.ReplicasOn(node.Name)) > 0 {
				n.roles |= roleMember
			}
		}
	})
}

// replicas returns the addresses of all replicas, by shard and replica ID. One that is not known is
// invalid.
func (all basePorts) replicas(t *topology.Topology) [][]wire.Addr {
	addrs := make([][]wire.Addr, len(t.Groups))
	for _, node := range t.Nodes {
		ip := all.find(node.Host, node.Port).addr.Addr()
		for _, ref := range t.ReplicasOn(node.Name) {
			if addrs[ref.Group] == nil {
				addrs[ref.Group] = make([]wire.Addr, t.Replicas(ref.Group))
			}
			_, port, _ := t.Endpoint(ref)
			addrs[ref.Group][ref.Replica] = netip.AddrPortFrom(ip, port)
		}
	}
	return addrs
}

// announce says which ports belong to which node, and which ones are gone.
func (all basePorts) announce(c *baseport.Client, t *topology.Topology, replicas [][]wire.Addr) {
	wanted := map[wire.Addr]bool{}
	for _, n := range all {
		wanted[n.addr] = true
	}
	for _, addr := range slices.Concat(replicas...) {
		wanted[addr] = true
	}
	c.KeepPorts(wanted)
	for _, node := range t.Nodes {
		if base := all.find(node.Host, node.Port).addr; base.IsValid() {
			c.AddPort(base, base)
			for _, ref := range t.ReplicasOn(node.Name) {
				c.AddPort(base, replicas[ref.Group][ref.Replica])
			}
		}
	}
}

// lookUp resolves the name of a port in the background, unless that was done within some time. If
// the address is new, it asks there.
func (c *Conn) lookUp(now wire.Time, n *basePort, within wire.Duration) {
	if _, err := netip.ParseAddr(n.host); err == nil || n.looking || now.Sub(n.lookedAt) < within {
		return
	}
	n.looking, n.lookedAt = true, now
	lookUp := c.follower.lookUp
	c.env.Go(func() {
		ctx, cancel := c.env.WithTimeout(c.lookUps, times.LookUpTimeout)
		defer cancel()
		ips, _ := lookUp(ctx, "ip", n.host) // the address stays, and the next question tries again
		c.turning.Lock()
		defer c.turning.Unlock()
		c.mu.Lock()
		defer c.mu.Unlock()
		if n.looking = false; c.over || n.roles == 0 {
			return
		}
		if addr := netip.AddrPortFrom(n.choose(ips, c.follower.family), n.port); addr.IsValid() && addr != n.addr {
			n.addr = addr
			c.relocate(c.Now(), &c.follower.known)
			c.send(n)
			c.wake()
		}
	})
}

// choose returns the address to use. A node listens at the first one. The name of a server may
// stand for all nodes, so its addresses take turns while it is silent.
func (n *basePort) choose(ips []netip.Addr, f hosts.Family) netip.Addr {
	if n.roles&roleNode == 0 {
		ips = slices.SortedFunc(slices.Values(ips), netip.Addr.Compare)
		i := slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Unmap() == n.addr.Addr() })
		if i >= 0 && !n.awaited {
			return n.addr.Addr()
		}
		ips = append(ips[i+1:], ips[:i+1]...)
	}
	if ip := hosts.First(ips, f); ip.IsValid() {
		return ip
	}
	return hosts.First(ips, f.Other())
}
