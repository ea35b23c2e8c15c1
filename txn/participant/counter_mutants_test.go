//go:build mutants

package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfCounters(t *testing.T) {
	for _, name := range []string{"counter-expires-below-level", "later-part-drops-expiry"} {
		mutant.Catch(t, name, "merged additions", func() string { return wrongCounterExpiry(t) })
	}
}

func TestMutantOfTheLevelsOfOperations(t *testing.T) {
	mutant.Catch(t, "bounds-without-level", "each operation below its level", func() string { return evaluatedTooEarly(t) })
}
