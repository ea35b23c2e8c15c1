//go:build mutants

package share

import (
	"testing"

	"github.com/anodekv/anode/internal/mutant"
)

func TestMutants(t *testing.T) {
	for _, s := range scenarios {
		for _, name := range s.catches {
			mutant.Catch(t, name, "a scenario of internal/share", func() string { return mutant.Complaint(s.play) })
		}
	}
}
