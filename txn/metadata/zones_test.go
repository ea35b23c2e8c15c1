package metadata

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/txn/topology"
)

func TestZonePlan(t *testing.T) {
	for zones, want := range map[string]bool{"aabbcc": true, "aabbc": true, "abcabc": false, "aaabbb": false, "aaaa": false, "aab": false} {
		top := topology.Topology{Cluster: 1, Map: topology.NewMap(4)}
		for i := range zones {
			top.Nodes = append(top.Nodes, topology.Node{Name: fmt.Sprint(i)})
		}
		top.Groups = topology.Place(top.Nodes, 4, 3)
		d := New(&top)
		for i, zone := range zones {
			d.Nodes[i].Zone = string(zone)
		}
		plan, got := d.ZonePlan()
		if d.Plan = plan; got != want || got && d.exposed() > 0 {
			t.Errorf("zones %s: got %v, with the members %v", zones, got, plan.Members)
		}
		d.Plan = Plan{Counter: 1, ID: 1}
		if _, got := d.ZonePlan(); got {
			t.Errorf("zones %s: there is a plan after that of a command", zones)
		}
	}
}
