//go:build mutants

package client_test

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestSceneMutants(t *testing.T) {
	for _, s := range scenes {
		for name := range strings.FieldsSeq(s.mutants) {
			t.Run(name, func(t *testing.T) {
				mutant.Catch(t, name, "a scenario of client", func() string { return playScene(t, s.play) })
			})
		}
	}
}
