//go:build mutants

package script

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for name, kind := range map[string]string{"lua-parser-unbounded": "parentheses", "lua-functions-unbounded": "functions", "lua-steps-unbounded": "constants"} {
		mutant.Catch(t, name, "costly scripts", func() string { return compileCostly(kind) })
	}
}
