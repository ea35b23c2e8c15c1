//go:build mutants

package leader

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfHotKeys(t *testing.T) {
	for _, s := range slices.Concat(lastScenarios, pipelineScenarios) {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of txn/leader", s.wrong)
		}
	}
}
