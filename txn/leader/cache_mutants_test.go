//go:build mutants

package leader

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfTheReadCache(t *testing.T) {
	for _, s := range slices.Concat(cacheScenarios, gateScenarios) {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of txn/leader", func() string { return playCache(s.play) })
		}
	}
}
