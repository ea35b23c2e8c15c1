//go:build mutants

package route

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantComplaints(t *testing.T) {
	for _, name := range []string{"deaf-client-complains", "waiter-complains"} {
		mutant.Catch(t, name, "a silent leader", complaints)
	}
}

func TestMutantCopy(t *testing.T) {
	mutant.Catch(t, "copy-follows-search", "a silent leader", wrongCopy)
}
