package engine

import (
	"testing"

	"github.com/anodekv/anode/txn/leader"
)

func TestTheLeaderLearnsTheLoad(t *testing.T) {
	e := &Engine{leader: new(leader.Leader)}
	for _, want := range []leader.Load{leader.Busy, leader.Idle, leader.Busy} {
		if e.SetIdle(want == leader.Idle); e.leader.Load != want {
			t.Errorf("the load is %v, want %v", e.leader.Load, want)
		}
	}
}
