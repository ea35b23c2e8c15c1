//go:build mutants

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMergedMutants(t *testing.T) {
	for name, play := range mergedScenarios {
		mutant.Catch(t, name, "a scenario of txn/coordinator", func() string { return play(t) })
	}
}
