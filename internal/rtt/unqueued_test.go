package rtt

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// The tests of package fastpath have the calls that wait in queues.
func TestTheUnqueuedTimeFollowsTheNetwork(t *testing.T) {
	var u Unqueued
	for i, step := range [][2]wire.Duration{{3, 3}, {1, 1}, {9, 1}, {9, 1}, {9, 9}, {0, 0}, {5, 0}} {
		if u.Add(wire.Time(wire.Duration(i)*Window/2), step[0]); u.Time() != step[1] {
			t.Errorf("step %d: %d, want %d", i, u.Time(), step[1])
		}
	}
}
