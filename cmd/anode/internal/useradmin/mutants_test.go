//go:build mutants

package useradmin

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "old-by-version", "a rotation during changes", rotation)
	mutant.Catch(t, "pending-secret-deleted", "a repeated command", func() string { return interruption(t.TempDir()) })
	mutant.Catch(t, "credential-overwrites", "a file that appears", func() string { return overtaken(t.TempDir()) })
}
