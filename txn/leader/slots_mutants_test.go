//go:build mutants

package leader

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMoveMutants(t *testing.T) {
	for _, s := range moveScenarios() {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of txn/leader", func() string { return playMove(s.play) })
		}
	}
}
