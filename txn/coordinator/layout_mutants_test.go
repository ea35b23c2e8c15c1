//go:build mutants

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMoveMutants(t *testing.T) {
	for _, s := range moveScenarios {
		if s.mutant != "" {
			mutant.Catch(t, s.mutant, "a scenario of txn/coordinator", func() string { return mutant.Complaint(func() { s.play(newMover(t)) }) })
		}
	}
}
