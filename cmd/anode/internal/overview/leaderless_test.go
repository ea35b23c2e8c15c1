package overview

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/shard/status"
)

// For a second, a new leader takes all members for present. Their own reports know better.
func TestAMemberWithoutALeaderIsNoReserve(t *testing.T) {
	if wrong := countsOnLeaderless(); wrong != "" {
		t.Error(wrong)
	}
}

func countsOnLeaderless() string {
	for _, cause := range []string{"electing", "no_leader", "no_quorum", "bad_link"} {
		s := world()
		without(s, 3, 1, cause)
		s.Nodes[2].Replicas[1].Status = "changing"
		c := New(s)
		if shard := c.Shards[1]; shard.State != Degraded || shard.Survives != 0 || shard.Replicas[2].Status != cutOff {
			return fmt.Sprintf("with %s the shard is %s, survives %d, and has %v", cause, shard.State, shard.Survives, shard.Replicas)
		}
		if c.Shards[0].State != OK || c.Elects() != (cause == "electing") {
			return fmt.Sprintf("with %s the other shard is %s; the command looks again: %v", cause, c.Shards[0].State, c.Elects())
		}
	}
	return ""
}

func TestAMemberWithALeaderOrInAChangeCounts(t *testing.T) {
	s := world()
	s.Nodes[2].Problems = []status.Problem{{Cause: "bad_link", Severity: "warning", Shard: 0}}
	s.Nodes[2].Replicas[1].Led = false
	for _, shard := range New(s).Shards {
		if shard.State != OK || shard.Survives != 1 {
			t.Errorf("shard %d is %s, and survives %d", shard.Shard, shard.State, shard.Survives)
		}
	}
}
