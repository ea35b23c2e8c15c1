//go:build mutants

package metadata

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfClaims(t *testing.T) {
	for _, name := range []string{"name-of-the-living", "replaced-comes-back"} {
		mutant.Catch(t, name, "the verdicts on a name", wrongVerdict)
	}
}

func TestMutantsOfLayouts(t *testing.T) {
	for _, name := range []string{"founder-yields", "configuration-prevails"} {
		mutant.Catch(t, name, "the choice of a layout", wrongLayout)
	}
}
