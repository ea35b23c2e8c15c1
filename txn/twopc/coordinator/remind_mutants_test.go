//go:build mutants

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutantReminders(t *testing.T) {
	mutant.Catch(t, "voters-hear-nothing", "a scenario of txn/twopc/coordinator", func() string { return seemsSilent(t) })
}
