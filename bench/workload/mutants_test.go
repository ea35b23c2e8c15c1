//go:build mutants

package workload

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "inserts-overwrite", "a test of bench/workload", func() string { return repeatedInsert(t) })
}
