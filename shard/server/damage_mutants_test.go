//go:build mutants

package server_test

import (
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfDamage(t *testing.T) {
	mutant.Catch(t, "checkpoint-unverified", "flipped bits", func() string { return unrepaired(t, "checkpoint", 3*time.Second) })
	mutant.Catch(t, "damaged-ends-at-once", "flipped bits", func() string { return unrepaired(t, "copy in memory", 3*time.Second) })
	mutant.Catch(t, "damaged-leads-on", "flipped bits", func() string { return unrepaired(t, "copy in memory", 3*time.Second) })
	mutant.Catch(t, "damaged-stays-odd", "flipped bits", func() string { return unrepaired(t, "comparison", 3*time.Second) })
}
