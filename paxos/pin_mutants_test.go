//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/mutant"
)

func TestMutantPins(t *testing.T) {
	for name, story := range map[string]func(*testing.T) string{
		"unpaced":               catchUpStory("large values"),
		"paced-for-ever":        catchUpStory("large values"),
		"repair-unpaced":        catchUpStory("a narrow link"),
		"room-ignored":          catchUpStory("room for the load"),
		"size-ignored":          catchUpStory("a slow receiver"),
		"save-unawaited":        catchUpStory("a silent checkpoint"),
		"copied-entries-pinned": catchUpStory("a slow follower"),
		"stuck-receiver-paces":  stuckReceiver,
		"progress-hoarded":      stuckReceiver,
		"any-progress-paces":    crawlingReceiver,
		"budget-never-ends":     spentBudget,
	} {
		mutant.Catch(t, name, "a large snapshot in paxos", func() string { return story(t) })
	}
}
