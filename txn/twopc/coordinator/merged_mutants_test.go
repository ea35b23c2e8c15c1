//go:build mutants

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMergedMutants(t *testing.T) {
	for name, play := range mergedScenarios {
		mutant.Catch(t, name, "a scenario of txn/twopc/coordinator", func() string { return play(t) })
	}
}
