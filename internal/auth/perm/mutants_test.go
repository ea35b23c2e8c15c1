//go:build mutants

package perm

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for _, s := range scenarios {
		for _, name := range s.catches {
			mutant.Catch(t, name, "a scenario of internal/auth/perm", func() string { return mutant.Complaint(s.play) })
		}
	}
}
