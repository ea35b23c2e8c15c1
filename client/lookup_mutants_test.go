//go:build mutants

package client_test

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfKeyVersions(t *testing.T) {
	for i, s := range versionScenarios {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of client", func() string { return playVersions(t, i) })
		}
	}
}
