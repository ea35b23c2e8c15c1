// Package topology maps keys to shards ([Map]), and the replicas of each shard to nodes
// ([Topology]). It is pure, and imports no other package of anode.
//
// Shards are numbered from 0. The replica of shard g on a node listens at the node's base port + 1
// + g, so the topology determines every address.
package topology
