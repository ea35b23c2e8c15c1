//go:build mutants

package process

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "gaps-count-as-free", "a scenario of process", func() string { return gapsIgnored(t) })
}

func TestMutantCollections(t *testing.T) {
	mutant.Catch(t, "long-values-marked-often", "a heap with long values", func() string {
		if collectsByCost() {
			return ""
		}
		return "GOGC is too low"
	})
}
