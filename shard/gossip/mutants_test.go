//go:build mutants

package gossip

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for name, play := range scenarios {
		mutant.Catch(t, name, "a scenario of gossip", play)
	}
}
