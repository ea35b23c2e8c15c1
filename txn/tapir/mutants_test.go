//go:build mutants

package tapir

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for _, name := range []string{"majority-is-enough", "views-are-mixed", "former-incarnations-count", "grown-unnoticed"} {
		mutant.Catch(t, name, "the tally of txn/tapir", countsWrong)
	}
}
