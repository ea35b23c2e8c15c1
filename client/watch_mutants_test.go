//go:build mutants

package client_test

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfWatches(t *testing.T) {
	for _, s := range watchOutageScenarios {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of client", func() string { return playPayments(t, s.play) })
		}
	}
}
