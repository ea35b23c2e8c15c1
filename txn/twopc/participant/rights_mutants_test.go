//go:build mutants

package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutantsOfRights(t *testing.T) {
	for _, s := range rightsScenarios {
		for _, name := range s.catches {
			mutant.Catch(t, name, "a scenario with users", func() string {
				return mutant.Complaint(func() { s.play(withUsers(complainer{})) })
			})
		}
	}
}
