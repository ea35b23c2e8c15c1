//go:build mutants

package adminclient

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "command-to-any-socket", "a port that names other paths", func() string { return misdirected(t.Context(), t.TempDir()) })
}
