//go:build mutants

package client_test

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfHotKeys(t *testing.T) {
	for _, s := range hotScenarios {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of client", func() string { return playHot(t, s.play) })
		}
	}
}
