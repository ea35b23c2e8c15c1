//go:build mutants

package route

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantDetours(t *testing.T) {
	mutant.Catch(t, "same-detour", "minorities of replicas", askMinorities)
	mutant.Catch(t, "refusal-undoes-detour", "minorities of replicas", askMinorities)
}
