package metadata

import (
	"fmt"
	"math"
)

// CheckPorts returns why the nodes have too few ports for the shards that the plan adds, or nil.
// Any node may get a replica of any shard later.
func (d *Metadata) CheckPorts() error {
	shards := len(d.Plan.Slots)
	for _, n := range d.Nodes {
		if n.Removed || n.Displaced || shards <= len(d.Shards) {
			continue
		}
		if last := int(n.Port) + shards; last > math.MaxUint16 {
			return fmt.Errorf("shard %d would need port %d on %s, and ports end at %d", shards-1, last, n.Name, math.MaxUint16)
		}
		if other, overlaps := d.Overlap(n); overlaps {
			return fmt.Errorf("%s and %s are on one host, at the ports %d and %d, and each would need the next %d: one for each of the shards 0 to %d",
				n.Name, other.Name, n.Port, other.Port, shards, shards-1)
		}
	}
	return nil
}
