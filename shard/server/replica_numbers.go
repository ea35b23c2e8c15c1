package server

import (
	"slices"

	"github.com/anodekv/anode/shard"
)

// ReplicaNumbers returns the shards that have a replica on the node, and the number of that replica
// among the members of each. It does not ask the replicas.
func (n *Node) ReplicaNumbers() map[shard.ID]uint16 {
	numbers := map[shard.ID]uint16{}
	for id, group := range n.cfg.Topology.Groups {
		if i := slices.Index(group.Members, n.cfg.Name); i >= 0 {
			numbers[shard.ID(id)] = uint16(i)
		}
	}
	return numbers
}
