//go:build mutants

package command

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutants(t *testing.T) {
	h := start(t)
	for _, name := range []string{"verdict-keeps-versions", "pages-keep-versions", "redis-scan-keeps-versions"} {
		mutant.Catch(t, name, "a clean-up", func() string { return versionsAfterACleanUp(h) })
	}
	for name, play := range lossScenarios {
		mutant.Catch(t, name, "a clean-up after a loss", func() string { return play.run(h) })
	}
}
