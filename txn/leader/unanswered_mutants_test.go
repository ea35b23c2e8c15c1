//go:build mutants

package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfStalls(t *testing.T) {
	mutant.Catch(t, "doubt-silent", "a silent participant", func() string { return wrongUnanswered(t) })
}
