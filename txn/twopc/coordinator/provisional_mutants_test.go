//go:build mutants

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutantFailures(t *testing.T) {
	for _, name := range []string{"proposal-fails-provisionally", "retry-is-proposed"} {
		mutant.Catch(t, name, "a scenario of txn/twopc/coordinator", func() string { return proposalFails(t) })
	}
}
