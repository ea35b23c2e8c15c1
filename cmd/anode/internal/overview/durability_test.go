package overview

import (
	"strings"
	"testing"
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
