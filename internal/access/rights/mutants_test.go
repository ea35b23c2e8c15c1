//go:build mutants

package rights

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutants(t *testing.T) {
	for _, s := range scenarios {
		for _, name := range s.catches {
			mutant.Catch(t, name, "a scenario of internal/access/rights", func() string { return mutant.Complaint(s.play) })
		}
	}
}
