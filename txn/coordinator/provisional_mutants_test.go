//go:build mutants

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantFailures(t *testing.T) {
	for _, name := range []string{"proposal-fails-provisionally", "retry-is-proposed"} {
		mutant.Catch(t, name, "a scenario of txn/coordinator", func() string { return proposalFails(t) })
	}
}
