//go:build mutants

package participant

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestRequireMutants(t *testing.T) {
	for i, s := range requireScenarios {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of txn/participant", func() string { return wrongRequirement(t, i) })
		}
	}
}
