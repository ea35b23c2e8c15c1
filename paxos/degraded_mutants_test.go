//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantDegraded(t *testing.T) {
	for name, play := range degradedScenarios {
		mutant.Catch(t, name, "a sick member in paxos", func() string { return play(threeNamed()) })
	}
}
