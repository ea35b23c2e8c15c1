//go:build mutants

package coordinator

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestWithdrawalMutants(t *testing.T) {
	for _, w := range slices.Concat(safeWithdrawals, promptWithdrawals) {
		for name := range strings.FieldsSeq(w.mutants) {
			mutant.Catch(t, name, "a scenario of txn/twopc/coordinator", w.wrong)
		}
	}
}
