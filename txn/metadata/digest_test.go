package metadata

import (
	"testing"

	"github.com/anodekv/anode/txn/topology"
)

// Nodes of different versions compare digests. So a new field must not change them while it is
// unset.
func TestDigestsAreThoseOfReleases(t *testing.T) {
	nodes := []topology.Node{{Name: "a", Host: "10.0.0.1", Port: 7000}}
	d := New(&topology.Topology{Cluster: 1, Map: topology.NewMap(2), Nodes: nodes, Groups: topology.Place(nodes, 2, 1)})
	before := d.Digest()
	d.SlotsPlanned = true
	if got, want := [2]uint64{before, d.Digest()}, [2]uint64{0x3a8f16af7ea434a4, 0xf25ecd33ad2f4bae}; got != want {
		t.Errorf("digests %#v, want %#v", got, want)
	}
}
