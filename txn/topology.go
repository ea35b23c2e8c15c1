package txn

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// MembersChanged is the detail with which followers refuse requests once the members of their shard
// have changed. It is for clients that keep the members with which they were opened. Other clients
// drop it.
const MembersChanged = "the members have changed: restart the program"

// TopologyRequest asks a node for the layout of its cluster. It is the only request that needs no
// cluster ID.
type TopologyRequest struct {
	// Known is the [TopologyDigest] of an earlier reply, or 0. A client that names the bootstrap
	// number gets a reply without a body, unless Known is set and the body has another digest.
	Known uint64
}

// TopologyDigest returns the digest of an encoded [TopologyReply]. It is never 0.
func TopologyDigest(body []byte) uint64 { return max(1, xxhash.Sum64(body)) }

// TopologyReply answers a [TopologyRequest] with the present nodes and members, as far as the node
// knows them. Missing epochs and versions count as zero.
type TopologyReply struct {
	Topology topology.Topology
	// Epochs has the epoch in which each of Topology.Shards has these members.
	Epochs []wire.Epoch
	// Versions has the version of the address of each of Topology.Nodes.
	Versions []NodeVersion
	// Bootstrapped is the number of shards at the bootstrap, and Slots has the owners of the slots,
	// if the map has [topology.ReshardedVersion]. A removed shard has no members.
	Bootstrapped uint32
	Slots        slots.Entries
}

// NodeVersion orders the addresses that a node has had. Its fields are compared in their order.
type NodeVersion struct {
	// Disks counts the node's data directories, Disk is the ID of the present one, and Starts
	// counts the starts with it.
	Disks, Disk, Starts uint64
}

func (v NodeVersion) compare(w NodeVersion) int {
	return cmp.Or(cmp.Compare(v.Disks, w.Disks), cmp.Compare(v.Disk, w.Disk), cmp.Compare(v.Starts, w.Starts))
}

// Epoch returns the epoch of the members of a shard.
func (r *TopologyReply) Epoch(g wire.ShardID) wire.Epoch {
	if int64(g) >= int64(len(r.Epochs)) {
		return 0
	}
	return r.Epochs[g]
}

// node returns a node and its version.
func (r *TopologyReply) node(name string) (n topology.Node, v NodeVersion, ok bool) {
	i := slices.IndexFunc(r.Topology.Nodes, func(n topology.Node) bool { return n.Name == name })
	if i < 0 {
		return n, v, false
	}
	if i < len(r.Versions) {
		v = r.Versions[i]
	}
	return r.Topology.Nodes[i], v, true
}

// Merge returns what is known after another reply of the same bootstrap. The members of each shard
// come from the later epoch, and each address from the higher version. So a node that is behind
// takes nothing back. A node that the other reply lacks is dropped, unless it is a member or that
// reply is behind. Shards and entries about slots come from both. A reply of a cluster that was
// bootstrapped with other shards is ignored. Merge changes neither reply.
func (r *TopologyReply) Merge(other *TopologyReply) TopologyReply {
	t, o := &r.Topology, &other.Topology
	if o.Cluster != t.Cluster || other.bootstrap() != r.bootstrap() || int64(len(o.Groups)) != int64(o.Map.Shards) {
		return *r
	}
	out, behind := r.mergeShards(other)
	add := func(n topology.Node, v NodeVersion) {
		out.Topology.Nodes, out.Versions = append(out.Topology.Nodes, n), append(out.Versions, v)
	}
	for _, listed := range o.Nodes {
		n, v, _ := other.node(listed.Name)
		// Without versions the address comes from the config file of the node that has answered.
		if known, own, ok := r.node(n.Name); ok && own.compare(v) > 0 {
			n, v, behind = known, own, true
		}
		add(n, v)
	}
	for _, known := range t.Nodes {
		if _, listed := o.Node(known.Name); !listed && (behind || len(out.Topology.ReplicasOn(known.Name)) > 0) {
			n, v, _ := r.node(known.Name)
			add(n, v)
		}
	}
	return out
}

// mergeShards returns the result of Merge without nodes, and whether the other reply is behind.
func (r *TopologyReply) mergeShards(other *TopologyReply) (out TopologyReply, behind bool) {
	t, o := &r.Topology, &other.Topology
	out.Topology = topology.Topology{Cluster: t.Cluster, Map: topology.Map{Version: max(t.Map.Version, o.Map.Version), Shards: max(t.Map.Shards, o.Map.Shards)}}
	out.Bootstrapped = max(r.Bootstrapped, other.Bootstrapped)
	out.Slots, _ = r.Slots.With(other.Slots...)
	for i := range max(len(t.Groups), len(o.Groups)) {
		from, g := r, wire.ShardID(i)
		if i >= len(t.Groups) || i < len(o.Groups) && other.Epoch(g) > r.Epoch(g) {
			from = other
		}
		shard := from.Topology.Groups[g]
		if out.Slots.Removed(g) {
			shard.Members = nil
		} else {
			behind = behind || other.Epoch(g) < r.Epoch(g) || i >= len(o.Groups)
		}
		out.Topology.Groups, out.Epochs = append(out.Topology.Groups, shard), append(out.Epochs, from.Epoch(g))
	}
	return out, behind
}

// bootstrap returns the map with which the cluster was bootstrapped.
func (r *TopologyReply) bootstrap() topology.Map {
	if r.Topology.Map.Version == topology.ReshardedVersion {
		return topology.Map{Version: topology.MapVersion, Shards: r.Bootstrapped}
	}
	return r.Topology.Map
}

// Layout returns the owners of the slots.
func (r *TopologyReply) Layout() *slots.Layout {
	return slots.NewLayout(r.bootstrap(), len(r.Topology.Groups), r.Slots)
}
