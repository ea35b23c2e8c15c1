//go:build mutants

package adminclient

import (
	"testing"

	"github.com/anodekv/anode/internal/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "command-to-any-socket", "a port that names other paths", func() string { return misdirected(t.Context(), t.TempDir()) })
}
