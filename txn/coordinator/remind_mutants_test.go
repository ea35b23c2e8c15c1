//go:build mutants

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantReminders(t *testing.T) {
	mutant.Catch(t, "voters-hear-nothing", "a scenario of txn/coordinator", func() string { return seemsSilent(t) })
}
