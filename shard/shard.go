// Package shard has the names of package [topology], for programs that import them from here. The
// packages below it run the replicas of shards: begin with package server.
package shard

import "github.com/anodekv/anode/txn/topology"

// The constants of package [topology].
const (
	Slots            = topology.Slots
	MapVersion       = topology.MapVersion
	ReshardedVersion = topology.ReshardedVersion
	ReservedByte     = topology.ReservedByte
	MaxReplicas      = topology.MaxReplicas
)

// The types of package [topology].
type (
	Group      = topology.Group
	ID         = topology.ID
	Map        = topology.Map
	Node       = topology.Node
	ReplicaRef = topology.ReplicaRef
	Topology   = topology.Topology

	// Seat is an earlier name.
	//
	// Deprecated: Use [ReplicaRef].
	Seat = ReplicaRef
)

// NewMap calls [topology.NewMap].
func NewMap(shards uint32) Map { return topology.NewMap(shards) }

// Place calls [topology.Place].
func Place(nodes []Node, groups, replicas int) []Group {
	return topology.Place(nodes, groups, replicas)
}

// SlotOf calls [topology.SlotOf].
func SlotOf(key []byte) uint32 { return topology.SlotOf(key) }

// SlotOfPrefix calls [topology.SlotOfPrefix].
func SlotOfPrefix(prefix []byte) (slot uint32, ok bool) { return topology.SlotOfPrefix(prefix) }

// WellFormed calls [topology.WellFormed].
func WellFormed(reserved []byte) bool { return topology.WellFormed(reserved) }
