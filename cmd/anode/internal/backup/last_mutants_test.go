//go:build mutants

package backup

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfHotKeys(t *testing.T) {
	for _, s := range lastScenarios {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of cmd/anode/internal/backup", func() string { return s.play(newLastCommit(t)) })
		}
	}
}
