//go:build mutants

package users

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for _, s := range scenarios {
		if s.mutant != "" {
			mutant.Catch(t, s.mutant, "a scenario of client/users", func() string { return play(t, s.play) })
		}
	}
}
