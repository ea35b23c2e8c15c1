//go:build mutants

package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfTheSteadyClock(t *testing.T) {
	for name, holds := range steadyRules {
		mutant.Catch(t, name, "a scenario with wrong clocks", func() string {
			if !holds(t) {
				return "the rule does not hold"
			}
			return ""
		})
	}
}
