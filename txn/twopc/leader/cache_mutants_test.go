//go:build mutants

package leader

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutantsOfTheReadCache(t *testing.T) {
	for _, s := range slices.Concat(cacheScenarios, gateScenarios) {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of txn/twopc/leader", func() string { return playCache(s.play) })
		}
	}
}
