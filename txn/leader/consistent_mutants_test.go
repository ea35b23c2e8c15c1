//go:build mutants

package leader

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfConsistentReads(t *testing.T) {
	for _, s := range consistentScenarios {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of txn/leader", func() string { return playConsistent(t, s.play) })
		}
	}
}
