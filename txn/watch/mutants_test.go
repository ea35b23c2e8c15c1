//go:build mutants

package watch

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for _, name := range []string{"watch-skips-source", "watch-keeps-source", "watch-skips-same-time"} {
		mutant.Catch(t, name, "a scenario of txn/watch", func() string { return mutant.Complaint(followMove) })
	}
}
