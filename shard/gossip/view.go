package gossip

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// View is the cluster as a node knew it at one time. Its entries are on disk. It never changes.
type View struct {
	Metadata metadata.Metadata
	Digest   uint64 // of the metadata
	// Topology has the nodes of the configuration first, in their order.
	Topology topology.Topology
	// Bases has the base port of each node of the topology. One that is not known is not valid.
	Bases map[string]wire.Addr
	// Members has the addresses of all members, by shard and replica. A replica needs those of
	// other shards too, because the participants of a transaction ask each other.
	Members [][]wire.Addr
	// disks are those of the peers. [Core.MayHaveServed] depends on them.
	disks []uint64
}

// Stored tells the core which result of [Core.File] is on disk. Call it again when a host has a new
// address. It returns the view, which is a new one only if the replicas have to be told something.
func (c *Core) Stored(stored metadata.Metadata, digest uint64) *View {
	v := &View{Metadata: stored, Digest: digest, Topology: stored.Topology(), Bases: map[string]wire.Addr{}}
	c.locate(v)
	for i := range c.peers {
		v.disks = append(v.disks, c.peers[i].disk)
	}
	if old := c.view; old.Digest == digest && maps.Equal(old.Bases, v.Bases) && slices.Equal(old.disks, v.disks) {
		return old
	}
	v.Members = make([][]wire.Addr, len(v.Topology.Groups))
	for g, shard := range v.Topology.Groups {
		for _, name := range shard.Members {
			v.Members[g] = append(v.Members[g], ReplicaAt(v.Bases[name], topology.ID(g)))
		}
	}
	c.view, c.askAt = v, never
	return v
}

// locate orders the nodes of a new view, and finds their addresses. The configuration counts for a
// node that has not said where it listens.
func (c *Core) locate(v *View) {
	self := c.claim.Self.Node()
	place := func(node topology.Node) int {
		return slices.IndexFunc(c.cfg.Listed, func(listed topology.Node) bool { return listed.Name == node.Name })
	}
	slices.SortStableFunc(v.Topology.Nodes, func(a, b topology.Node) int { return cmp.Compare(uint(place(a)), uint(place(b))) }) // -1 comes last
	for i, node := range v.Topology.Nodes {
		entry, _ := v.Metadata.Node(node.Name)
		switch {
		case entry.Displaced:
			entry.IP = netip.Addr{}
		case entry.IP.IsValid():
		case node.Name == self.Name:
			node = self
		default:
			if at := place(node); at >= 0 {
				node = c.cfg.Listed[at]
			}
			entry.IP, entry.Port = c.cfg.Resolved(node.Host), node.Port
		}
		v.Topology.Nodes[i], v.Bases[node.Name] = node, entry.Addr()
	}
	v.Bases[self.Name] = c.resolved(self)
}

// resolved returns the address of a base port, by the name of its host.
func (c *Core) resolved(node topology.Node) wire.Addr {
	return netip.AddrPortFrom(c.cfg.Resolved(node.Host), node.Port)
}

// ReplicaAt returns the address of a shard's replica on the node with a base port.
func ReplicaAt(base wire.Addr, g topology.ID) wire.Addr {
	return netip.AddrPortFrom(base.Addr(), topology.Node{Port: base.Port()}.ReplicaPort(g))
}

// TopologyReply returns the answer to clients that ask for the layout. Its entries about slots need
// not be on the node's disk: the log of their shard has them, and clients wait for them at the end
// of a move.
func (v *View) TopologyReply(known slots.Entries) txn.TopologyReply {
	d := v.Metadata
	d.Slots = slices.DeleteFunc(slices.Clone(known), func(f slots.Entry) bool { return int64(f.Shard) >= int64(len(d.Shards)) })
	reply := txn.TopologyReply{Topology: d.Topology()}
	reply.Topology.Nodes = v.Topology.Nodes
	for _, node := range v.Topology.Nodes {
		entry, _ := d.Node(node.Name)
		reply.Versions = append(reply.Versions, txn.NodeVersion{Disks: uint64(entry.Disks), Disk: entry.Disk, Starts: entry.Starts})
	}
	for _, s := range d.Shards {
		reply.Epochs = append(reply.Epochs, s.Epoch)
	}
	if d.Resharded() {
		reply.Bootstrapped, reply.Slots = d.Map.Shards, d.Slots
	}
	return reply
}
