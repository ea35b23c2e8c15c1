package server

import (
	"log/slog"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
)

// disagrees logs that another node has another layout of the cluster. The two do not cooperate,
// because a key could have two owners.
func (n *Node) disagrees(place shard.ReplicaRef, other wire.ReplicaID) {
	n.cfg.Log.Error("the configuration files of two nodes disagree about the shards of the cluster or their members, and the two nodes do not cooperate: "+
		"compare shards, replicas, nodes and placement in both files",
		n.peer(place, other)...)
}

// misplaced logs that frames of a replica come from an address that this node does not expect.
func (n *Node) misplaced(place shard.ReplicaRef, who wire.ReplicaID, from wire.Addr) {
	about := append(n.peer(place, who), slog.String("from", from.String()))
	n.cfg.Log.Warn("frames of another node come from an unexpected address and are rejected: "+
		"unless that node has just moved, check from which address its host sends", about...)
}

// peer returns the log attributes of another replica of a shard.
func (n *Node) peer(place shard.ReplicaRef, other wire.ReplicaID) []any {
	about := []any{slog.Uint64("shard", uint64(place.Group)), slog.Int("replica", int(other))}
	if members := n.members(place.Group); int(other) < len(members) {
		about = append(about, slog.String("member", members[other]),
			slog.String("expected", n.replicaAddr(members[other], place.Group).String()))
	}
	return about
}
