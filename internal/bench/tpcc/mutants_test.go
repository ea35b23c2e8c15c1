//go:build mutants

package tpcc

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "tpcc-hides-queue", "a test of internal/bench/tpcc", func() string { return hiddenTransaction(t) })
}
