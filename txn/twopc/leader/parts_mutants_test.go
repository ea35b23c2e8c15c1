//go:build mutants

package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestPartsMutants(t *testing.T) {
	mutant.Catch(t, "unfit-parts-admitted", "a scenario of txn/twopc/leader", func() string { return misjudgesParts(t) })
}
