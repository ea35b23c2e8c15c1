//go:build mutants

package replica_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantLateUnreported(t *testing.T) {
	mutant.Catch(t, "late-unreported", "a late turn", func() string { return lateIteration(t) })
}
