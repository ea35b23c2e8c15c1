//go:build mutants

package fastpath

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for _, r := range rules {
		for _, name := range strings.Fields(r.mutants) {
			mutant.Catch(t, name, "a rule of txn/fastpath", r.check)
		}
	}
}
