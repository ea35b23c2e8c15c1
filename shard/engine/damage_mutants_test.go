//go:build mutants

package engine_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfDamage(t *testing.T) {
	mutant.Catch(t, "rejection-silent", "flipped bits", func() string { return unreportedDamage(t) })
	mutant.Catch(t, "damaged-sends-on", "flipped bits", func() string { return unreportedDamage(t) })
}
