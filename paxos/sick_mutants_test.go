//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutantSick(t *testing.T) {
	for name, play := range sickScenarios {
		mutant.Catch(t, name, "a sick member in paxos", func() string { return play(threeNamed()) })
	}
}
