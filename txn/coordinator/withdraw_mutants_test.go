//go:build mutants

package coordinator

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestWithdrawalMutants(t *testing.T) {
	for _, w := range slices.Concat(safeWithdrawals, promptWithdrawals) {
		for name := range strings.FieldsSeq(w.mutants) {
			mutant.Catch(t, name, "a scenario of txn/coordinator", w.wrong)
		}
	}
}
