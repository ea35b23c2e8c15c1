//go:build mutants

package metadata

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfDuties(t *testing.T) {
	for _, name := range []string{"learners-at-once", "directory-deletes"} {
		mutant.Catch(t, name, "the duties of a node", dutiesAreWrong)
	}
}
