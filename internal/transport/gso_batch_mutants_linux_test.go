//go:build mutants

package transport

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfGSOBatches(t *testing.T) {
	mutant.Catch(t, "only-trains-separated", "hop limits", separate)
	mutant.Catch(t, "probes-stay-joined", "kinds of joined packets", joinKinds)
}
