//go:build mutants

package replica

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantHiddenStall(t *testing.T) {
	mutant.Catch(t, "offload-hides-stall", "a late turn", stallsInTurns)
}
