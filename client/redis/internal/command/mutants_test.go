//go:build mutants

package command

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutants(t *testing.T) {
	h := start(t)
	for name, play := range lossScenarios {
		mutant.Catch(t, name, "a clean-up after a loss", func() string { return play.run(h) })
	}
}
