//go:build mutants

package coordinator

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfHotKeys(t *testing.T) {
	for _, s := range lastScenarios {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of txn/coordinator", s.wrong)
		}
	}
}
