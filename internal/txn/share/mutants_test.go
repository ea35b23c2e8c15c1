//go:build mutants

package share

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutants(t *testing.T) {
	for _, s := range scenarios {
		for _, name := range s.catches {
			mutant.Catch(t, name, "a scenario of internal/txn/share", func() string { return mutant.Complaint(s.play) })
		}
	}
}
