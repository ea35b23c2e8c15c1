//go:build mutants

package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantCoordinators(t *testing.T) {
	for _, name := range []string{"heard-is-silent", "anybody-vouches", "patient-while-awaited", "strain-ignored", "waits-for-undecidable"} {
		mutant.Catch(t, name, "a scenario of txn/leader", func() string { return misjudgedSilence(t) })
	}
	mutant.Catch(t, "harmless-locks-owed", "a scenario of txn/leader", func() string { return owesForNothing(t) })
}
