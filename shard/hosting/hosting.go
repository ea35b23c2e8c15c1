// Package hosting connects a replica to the metadata of its node. Nodes and the simulator use it.
//
// A node asks [metadata.Host] which replicas to run. It starts each with [News.First],
// [News.Configure] and [News.Locate], calls [Tell] after each change of the metadata and whenever
// it asks for its duties, and publishes what [replica.Config.Members] tells it to.
// [Leadership] decides which shards it gives to other leaders.
package hosting

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// News is what a node knows, and its replica of one shard has to know.
type News struct {
	// Name is that of the node. Metadata has the entries that are on its disk.
	Name     string
	Metadata *metadata.Metadata
	Shard    wire.ShardID
	// MayHaveServed: the shard must not form by itself, see [paxos.Past].
	MayHaveServed bool
	// Shards are the addresses of the members of all shards, by the metadata. Nodes has the
	// address of this shard's port on each node.
	Shards [][]wire.Addr
	Nodes  map[string]wire.Addr
	// Silent are nodes that are known not to answer. A leader adds the members that it misses.
	Silent []string
	// Leader, Urgent and Undisputed are as in [paxos.Metadata]. Urgent replaces a damaged leader.
	Leader             string
	Urgent, Undisputed bool
	// Load is that of the node.
	Load fitness.Load
}

// NewsOf returns what the replica of a shard has to know, except for [Leadership.Inform].
func NewsOf(c *gossip.Core, v *gossip.View, id wire.ShardID) News {
	nodes := make(map[string]wire.Addr, len(v.Bases))
	for name, base := range v.Bases {
		nodes[name] = gossip.ReplicaAt(base, topology.ID(id))
	}
	return News{
		Name: c.Name(), Metadata: &v.Metadata, Shard: id, Shards: v.Members, Nodes: nodes,
		MayHaveServed: c.MayHaveServed(id, v.Topology.Groups[id].Members), Silent: c.Silent(),
	}
}

// Members returns the update which says that a shard has served with some members.
func Members(id wire.ShardID, m paxos.Membership) func(*metadata.Metadata) bool {
	return func(d *metadata.Metadata) bool {
		return d.AddShard(metadata.Shard{ID: id, Epoch: m.Epoch, Served: true, Members: m.Names})
	}
}

// First returns the promise for [replica.Boot]. It has a replica number only while the shard has
// the members of its bootstrap, because later a number says nothing about the owner of a disk.
func (n *News) First() paxos.Promise {
	p := paxos.Promise{Cluster: wire.ClusterID(n.Metadata.Cluster), Group: n.Shard, Replica: paxos.Guest, Bootstrap: n.Metadata.Bootstrap}
	if s := n.Metadata.Shard(n.Shard); s.Epoch.Configuration() == 0 && slices.Contains(s.Members, n.Name) {
		p.Replica = wire.ReplicaID(slices.Index(s.Members, n.Name))
	}
	return p
}

// Configure sets the fields that say who the members are, and what the node knows of their past.
func (n *News) Configure(cfg *paxos.Config) {
	past, d := n.forCore(n.Silent)
	cfg.Layout, cfg.Past, cfg.Metadata = n.Metadata.Layout, past, &d
}

// Locate sets the fields that say who the replica is, and where the others are.
func (n *News) Locate(cfg *replica.Config) {
	cfg.Cluster, cfg.Shard, cfg.Name = wire.ClusterID(n.Metadata.Cluster), n.Shard, n.Name
	cfg.Shards, cfg.Nodes = n.Shards, n.Nodes
}

func (n *News) forCore(down []string) (paxos.Past, paxos.Metadata) {
	s, wanted := n.Metadata.Shard(n.Shard), n.Metadata.Wanted(n.Shard)
	return paxos.Past{Served: n.MayHaveServed, Epoch: s.Epoch},
		paxos.Metadata{Members: s.Members, Next: metadata.Step(s.Members, wanted, down), Wanted: wanted, Leader: n.Leader, Urgent: n.Urgent, Undisputed: n.Undisputed}
}

// changing is the engine of a replica whose members can change.
type changing interface {
	Presence() paxos.Presence
	Membership() paxos.Membership
	SetMetadata(paxos.Past, paxos.Metadata)
	Change() paxos.Change
}

// Tell brings a replica up to date, and describes it. It is called in the replica's goroutine.
func Tell(r *replica.Replica, n *News) metadata.Held {
	if r.Left() {
		return metadata.Held{Shard: n.Shard, Left: true}
	}
	r.LocateNodes(n.Shards, n.Nodes)
	r.Engine().Fitness().SetLoad(n.Load)
	e := r.Engine().(changing)
	down, present := slices.Clone(n.Silent), e.Presence().Members
	for i, name := range e.Membership().Names {
		if state := present[i].State; state != paxos.MemberPresent && state != paxos.MemberBehind {
			down = append(down, name)
		}
	}
	e.SetMetadata(n.forCore(down))
	c := e.Change()
	return metadata.Held{
		Shard: n.Shard, Ready: !c.Learner || c.Ready || c.Waits == paxos.WaitsForRelease,
		Copies: c.Learner && c.Waits == paxos.WaitsForCopy,
	}
}
