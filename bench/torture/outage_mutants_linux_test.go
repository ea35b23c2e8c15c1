//go:build mutants

package torture

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfOutages(t *testing.T) {
	mutant.Catch(t, "writes-of-old-generation", "a cold start between polls", miscountedWrites)
}
