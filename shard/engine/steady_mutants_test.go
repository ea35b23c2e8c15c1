//go:build mutants

package engine_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfTheSteadyClock(t *testing.T) {
	all := []int{0, 1, 2}
	mutant.Catch(t, "step-not-logged", "a group whose clocks step", func() string { return aroundAStep(t, 10*minute, all, nothing) })
	mutant.Catch(t, "step-in-election", "a group whose clocks step", func() string { return aroundAStep(t, 10*minute, all, restartLeader) })
	mutant.Catch(t, "delay-is-undone", "a group with delays", func() string { return delayTakenForAStep(t) })
	mutant.Catch(t, "sweep-by-own-clock", "a group with delays", func() string { return sweptBehindAQueue(t) })
	mutant.Catch(t, "kept-ttl-is-time-of-day", "a group whose clocks step", func() string { return keptByWrites(t) })
	mutant.Catch(t, "backdated-is-a-step", "a group that merges", func() string { return mergesAnOldProposal(t) })
}
