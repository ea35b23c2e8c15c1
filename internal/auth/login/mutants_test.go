//go:build mutants

package login

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for name, wrong := range rules {
		mutant.Catch(t, name, "the rules of login", wrong)
	}
}
