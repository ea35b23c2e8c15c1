package sim

import (
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// Situations of clients in runs with changes.
const (
	clientRelocated = "client that learned other members or addresses"
	clientOutdated  = "request of a client that never asks again, after a change"
)

// oldShare is the share of clients that never ask for the directory again.
const oldShare = 0.3

// layout is what a client process knows about the nodes.
type layout struct {
	known txn.TopologyReply
	addrs [][]wire.Addr // by group and replica
	// follows says that the process asks for the directory again.
	follows bool
}

func (l *layout) set(known txn.TopologyReply) {
	l.known, l.addrs = known, make([][]wire.Addr, len(known.Topology.Groups))
	for g, group := range known.Topology.Groups {
		for r := range group.Members {
			ip, port, _ := known.Topology.Endpoint(topology.ReplicaRef{Group: topology.ID(g), Replica: uint16(r)})
			addr, _ := netip.ParseAddr(ip) // a node that has lost its address to another one has none
			l.addrs[g] = append(l.addrs[g], netip.AddrPortFrom(addr, port))
		}
	}
}

func (l *layout) replicas(g wire.GroupID) int {
	if int(g) >= len(l.addrs) {
		return 0
	}
	return len(l.addrs[g])
}

// sameSlots reports whether another layout has the same shards, with the same slots.
func (l *layout) sameSlots(other *layout) bool {
	return len(l.addrs) == len(other.addrs) && slices.EqualFunc(l.known.Slots, other.known.Slots, func(a, b slots.Fact) bool {
		return a.Shard == b.Shard && a.Version == b.Version && a.Removed == b.Removed
	})
}

// differs reports whether another layout has other members or addresses for a group.
func (l *layout) differs(other *layout, g wire.GroupID) bool {
	if l.replicas(g) == 0 || other.replicas(g) == 0 {
		return false // see sameSlots
	}
	return l.known.Epoch(g).Configuration() != other.known.Epoch(g).Configuration() || !slices.Equal(l.addrs[g], other.addrs[g])
}

// open gives a new client process its first layout. The first client and those that check others
// follow the changes, and so do most of the rest.
func (c *client) open() {
	c.layout.set(txn.TopologyReply{Topology: c.s.c.topology})
	if c.s.c.changes != nil {
		c.layout.follows = c.id == 0 || c.id >= c.s.plan().Clients || !c.s.w.chance(oldShare)
	}
}

// askDirectory asks all nodes. Their names resolve to their present addresses.
func (c *client) askDirectory() {
	net, coord := c.s.c.net, c.coord
	for _, h := range c.s.c.hosts {
		net.carry(c.port.host, h.id, func() {
			if !h.answers() {
				return
			}
			reply := topologyReply(h.node.stored, h.node.known())
			net.carry(h.id, c.port.host, func() {
				if c.coord == coord {
					c.learn(&reply)
				}
			})
		})
	}
}

// learn takes the answer of a node.
func (c *client) learn(reply *txn.TopologyReply) {
	before := c.layout
	c.layout.set(before.known.Merge(reply))
	if !c.layout.sameSlots(&before) {
		c.coord.SetLayout(c.now(), c.layout.known.Layout())
		c.plan()
	}
	for _, g := range c.s.c.groupIDs() {
		if c.layout.differs(&before, g) {
			c.s.c.situations[clientRelocated]++
			c.coord.Relocate(c.now(), g)
			c.plan()
		}
	}
}

// restartIfOutdated is what an operator does about a program that never asks again: it may not find
// a leader any more. During the faults the operator takes a second on average.
func (c *client) restartIfOutdated() {
	if c.layout.follows || c.s.c.changes == nil {
		return
	}
	present := &c.s.c.changes.present
	if c.layout.sameSlots(present) && !slices.ContainsFunc(c.s.c.groupIDs(), func(g wire.GroupID) bool { return c.layout.differs(present, g) }) {
		return
	}
	if c.s.healed || c.s.w.chance(float64(c.tickEvery)/float64(wire.Second)) {
		c.layout.set(present.known)
		c.crash()
	}
}
