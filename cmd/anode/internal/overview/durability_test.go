package overview

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
)

func TestNodesWithDifferentDurability(t *testing.T) {
	const advice = "; give all nodes the same, or writes are only as safe as with the weakest"
	for durabilities, want := range map[string]string{
		"async,async,async": "",
		"sync,,sync":        "", // an old version does not say
		"sync,async,sync":   "async at n2; sync at n1 and n3" + advice,
		"sync,memory,async": "async at n3; memory at n2; sync at n1" + advice,
	} {
		s := world()
		for i, d := range strings.Split(durabilities, ",") {
			s.Nodes[i].Durability = d
		}
		_, got, _ := strings.Cut(strings.Join(New(s).Lines(false, 0), "\n"), "durability:")
		if got = strings.TrimSpace(got); got != want {
			t.Errorf("%s: %q, want %q", durabilities, got, want)
		}
	}
}

func TestNodesWithDifferentLossWindows(t *testing.T) {
	s := world()
	s.Nodes[0].LossWindow, s.Nodes[1].LossWindow = 100*wire.Millisecond, wire.Second
	if got := New(s).durabilityLine(); !strings.HasPrefix(got, "loss-window 100ms at n1; loss-window 1s at n2; give all") {
		t.Error(got)
	}
}

func TestDoubtfulZones(t *testing.T) {
	for zones, want := range map[string]string{
		"a,b,c":             "",
		",,":                "",
		"a,b,":              "n3 has no zone",
		"rack-1,b,Rack1":    `"Rack1" and "rack-1" count as two zones`,
		"rack1,rack2,rack3": "",
	} {
		s := world()
		for i, zone := range strings.Split(zones, ",") {
			if zone != "" {
				s.Nodes[i].Zones = []status.Zone{{Name: zone, Nodes: []string{s.Topology.Nodes[i].Name}}}
			}
		}
		if got := strings.Join(New(s).zoneDoubts(), "\n"); !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", zones, got, want)
		}
	}
}
