//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantArchive(t *testing.T) {
	for name, story := range archiveStories {
		mutant.Catch(t, name, "entries from the journal in paxos", func() string { return story(t) })
	}
}

func TestMutantPins(t *testing.T) {
	for name, story := range map[string]func(*testing.T) string{
		"unpaced":                 catchUpStory("large values"),
		"paced-for-ever":          catchUpStory("large values"),
		"repair-unpaced":          catchUpStory("a narrow link"),
		"room-ignored":            catchUpStory("room for the load"),
		"size-ignored":            catchUpStory("a slow receiver"),
		"save-unawaited":          catchUpStory("a silent checkpoint"),
		"copied-entries-pinned":   copyFreesLog,
		"stuck-receiver-paces":    stuckReceiver,
		"progress-hoarded":        stuckReceiver,
		"any-progress-paces":      crawlingReceiver,
		"budget-never-ends":       spentBudget,
		"late-gap-answered":       disturbedStories["late gaps"],
		"late-install-answered":   disturbedStories["late fetches"],
		"late-copy-answered":      disturbedStories["late fetches of a follower"],
		"late-request-moves-pin":  disturbedStories["a late first request"],
		"copy-believed-for-ever":  copyGivenUp,
		"gap-below-snapshot":      gapWhileSaving,
		"slow-node-unawaited":     catchUpStory("a busy node"),
		"save-owed":               catchUpStory("slow after saving"),
		"restart-keeps-pin":       restartWhileSaving,
		"slow-follower-unpaced":   slowerThanTheLoad,
		"slow-follower-unwatched": slowerThanTheLoad,
		"watched-for-ever":        pinEnds,
		"dead-pin-counts":         afterADeadReceiver,
	} {
		mutant.Catch(t, name, "a large snapshot in paxos", func() string { return story(t) })
	}
}
