//go:build mutants

package short

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutants(t *testing.T) {
	for _, r := range rules {
		for _, name := range strings.Fields(r.mutants) {
			mutant.Catch(t, name, "a rule of internal/txn/short", r.check)
		}
	}
}
