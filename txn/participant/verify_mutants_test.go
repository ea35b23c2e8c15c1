//go:build mutants

package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfDamage(t *testing.T) {
	mutant.Catch(t, "hash-unverified", "flipped bits", func() string { return missedDamage(t) })
	mutant.Catch(t, "order-unverified", "flipped bits", func() string { return missedDamage(t) })
}
