package topology

// Seats is an earlier name.
//
// Deprecated: Use [Topology.ReplicasOn].
func (t *Topology) Seats(name string) []ReplicaRef { return t.ReplicasOn(name) }
