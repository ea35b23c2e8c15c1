//go:build mutants

package history

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfProgress(t *testing.T) {
	for _, name := range []string{"no-turns", "no-held-moments"} {
		// On a busy machine the quick transactions can leave a gap.
		mutant.Catch(t, name, "the calm load of the torture", mutant.Seeds(10, func(int64) string { return calmFails(t) }))
	}
}
