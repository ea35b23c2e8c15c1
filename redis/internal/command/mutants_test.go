//go:build mutants

package command

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	h := start(t)
	for _, s := range versionScenarios {
		for _, name := range s.mutants {
			mutant.Catch(t, name, s.name, func() string { return s.run(h) })
		}
	}
	mutant.Catch(t, "ranges-lose-versions", "a scan", func() string { return versionsBetweenRanges(h) })
	for name, play := range lossScenarios {
		mutant.Catch(t, name, "a clean-up after a loss", func() string { return play.run(h) })
	}
}
