//go:build mutants

package tpcc

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "tpcc-hides-queue", "a test of bench/tpcc", func() string { return hiddenTransaction(t) })
}
