//go:build mutants

package seal

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for name, wrong := range rules {
		mutant.Catch(t, name, "the rules of encryption", wrong)
	}
}
