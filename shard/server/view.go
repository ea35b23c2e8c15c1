package server

import (
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/txn/topology"
)

func (f *entries) view() *gossip.View { return f.latest.Load() }

// view returns the latest view. Any goroutine may call it, once [Node.recall] has returned.
func (n *Node) view() *gossip.View { return n.entries.view() }

// topology returns the present layout of the cluster. Any goroutine may call it, and none may
// change the result.
func (n *Node) topology() *topology.Topology { return &n.view().Topology }

// Shards returns the numbers of the shards that the cluster has now, as far as the node knows.
func (n *Node) Shards() (ids []topology.ID) {
	for s := range n.view().Metadata.Live() {
		ids = append(ids, topology.ID(s.ID))
	}
	return ids
}

// logMoves logs the other nodes that have come, gone or moved.
func (f *entries) logMoves(old, v *gossip.View) {
	for _, now := range v.Metadata.Nodes {
		was, known := old.Metadata.Node(now.Name)
		switch {
		case now.Name == f.cfg.Name, old.Metadata.Bootstrap == 0, now == was:
		case now.Removed:
			f.cfg.Log.Info("a node was removed from the cluster", "member", now.Name)
		case now.Displaced:
			f.cfg.Log.Info("the address of a node now belongs to another one", "member", now.Name, "address", old.Bases[now.Name].String())
		case !known || was.Removed:
			f.cfg.Log.Info("a node has joined the cluster", "member", now.Name, "address", v.Bases[now.Name].String())
		case old.Bases[now.Name] != v.Bases[now.Name]:
			f.cfg.Log.Info("a node has a new address", "member", now.Name, "address", v.Bases[now.Name].String())
		}
	}
}

// replicaAddr returns where a node has its replica of a shard, as a member or as a learner. The
// address is not valid while it is not known.
func (n *Node) replicaAddr(name string, g topology.ID) wire.Addr {
	return gossip.ReplicaAt(n.view().Bases[name], g)
}

// logShards logs the shards that have come or gone, and those of this node whose slots have
// changed.
func (f *entries) logShards(old, v *gossip.View) {
	was, now := &old.Metadata, &v.Metadata
	if was.Bootstrap == 0 || !now.Resharded() {
		return
	}
	for g, s := range now.Shards {
		switch before, entry := was.SlotsOf(s.ID), now.SlotsOf(s.ID); {
		case entry.Removed && !before.Removed:
			f.cfg.Log.Info("an empty shard was removed", "shard", g)
		case g >= len(was.Shards):
			f.cfg.Log.Info("a shard was added", "shard", g, "members", strings.Join(s.Members, ","))
		case !entry.Slots.Equal(before.Slots) && slices.Contains(s.Members, f.cfg.Name):
			f.cfg.Log.Info("hash slots have moved", "shard", g, "slots", entry.Slots.Count(), "before", before.Slots.Count())
		}
	}
}
