//go:build mutants

package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfPermissions(t *testing.T) {
	for _, s := range permissionScenarios {
		for _, name := range s.catches {
			mutant.Catch(t, name, "a scenario with users", func() string {
				return mutant.Complaint(func() { s.play(withUsers(complainer{})) })
			})
		}
	}
}
