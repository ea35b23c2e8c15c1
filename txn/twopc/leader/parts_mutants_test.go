//go:build mutants

package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestPartsMutants(t *testing.T) {
	for _, name := range []string{"early-parts-admitted", "unfit-parts-admitted"} {
		mutant.Catch(t, name, "a scenario of txn/twopc/leader", func() string { return misjudgesParts(t) })
	}
}
