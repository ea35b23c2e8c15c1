//go:build mutants

package fitness

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for name, play := range scenarios {
		mutant.Catch(t, name, "a scenario of fitness", func() string { return mutant.Complaint(func() { play(newGroup(3)) }) })
	}
}
