//go:build mutants

package engine_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMemoryMutants(t *testing.T) {
	for _, stories := range []map[string]func(*testing.T){dropStories, budgetStories, gapStories, copyStories, syncStories} {
		for name, play := range stories {
			mutant.Catch(t, name, "a full group in multipaxos", func() string { return mutant.Complaint(func() { play(t) }) })
		}
	}
}
