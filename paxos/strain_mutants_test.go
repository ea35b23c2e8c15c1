//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantStrain(t *testing.T) {
	for name, play := range strainScenarios {
		mutant.Catch(t, name, "a busy group in paxos", func() string { return play(quietGroup(t, 3, DefaultLimits())) })
	}
}
