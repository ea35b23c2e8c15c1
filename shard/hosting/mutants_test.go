//go:build mutants

package hosting

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for name, story := range stories {
		mutant.Catch(t, name, "a model of three nodes", func() string { return mutant.Complaint(story) })
	}
}
