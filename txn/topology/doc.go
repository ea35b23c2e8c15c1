// Package topology maps keys to shards ([Map]), and the replicas of each shard's shard to nodes
// ([Topology]). It is pure, and imports no other package of anode.
//
// A shard and the shard that holds its data have the same number, from 0. The replica of shard g on
// a node listens at the node's base port + 1 + g, so the topology determines every address.
package topology
