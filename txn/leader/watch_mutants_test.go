//go:build mutants

package leader

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfWatches(t *testing.T) {
	for _, s := range watchLockScenarios {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of txn/leader", func() string { return mutant.Complaint(func() { s.play(newWatched(t)) }) })
		}
	}
}
