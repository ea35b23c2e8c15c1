//go:build mutants

package changelog

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for _, name := range []string{"cursor-repeats-last-block", "cursor-skips-forgotten", "cursor-outlives-reset"} {
		mutant.Catch(t, name, "a model of txn/changelog", func() (why string) { return mutant.Complaint(func() { why = wrongQuiet() }) + why })
	}
	for _, name := range []string{"stride-counts-blocks", "stride-ignores-limit", "last-block-renews-nothing"} {
		mutant.Catch(t, name, "a scenario of txn/changelog", outrunWatch)
	}
}
