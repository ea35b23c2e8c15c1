//go:build mutants

package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestPartsMutants(t *testing.T) {
	mutant.Catch(t, "unfit-parts-admitted", "a scenario of txn/leader", func() string { return misjudgesParts(t) })
}
