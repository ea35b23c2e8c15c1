//go:build mutants

package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestPartsMutants(t *testing.T) {
	for _, s := range partsScenarios {
		mutant.Catch(t, s.mutant, "a scenario of txn/participant", func() (wrong string) {
			if assertion := mutant.Complaint(func() { wrong = s.wrong(t) }); assertion != "" {
				return assertion
			}
			return wrong
		})
	}
}
