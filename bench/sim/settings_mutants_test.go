//go:build mutants

package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// No other seed has a transaction timeout that shows this bug.
func TestMutantSettings(t *testing.T) {
	mutant.Catch(t, "turn-ends-before-renewal", "seeds that draw settings", mutant.Seeds(mutantSeeds, func(seed int64) string {
		if _, err := Run(FirstWithSettings + seed); err != nil {
			return err.Error()
		}
		return ""
	}))
}
