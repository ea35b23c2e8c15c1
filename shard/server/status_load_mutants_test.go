//go:build mutants

package server

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfLoad(t *testing.T) {
	mutant.Catch(t, "top-shows-all-keys", "the load of two users", wrongLoad)
	mutant.Catch(t, "top-shows-all-users", "the load of two users", wrongLoad)
}
