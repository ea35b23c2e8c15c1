package server

import "github.com/anodekv/anode/shard"

// ReplicaNumbers returns the shards that have a replica on the node, and the number of that replica
// among the members of each. It does not ask the replicas.
func (n *Node) ReplicaNumbers() map[shard.ID]uint16 {
	numbers := map[shard.ID]uint16{}
	for _, s := range n.hosted.all() {
		if r := n.place(s.Group).Replica; r < shard.MaxReplicas {
			numbers[s.Group] = r
		}
	}
	return numbers
}
