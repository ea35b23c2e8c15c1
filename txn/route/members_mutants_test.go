//go:build mutants

package route

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfMembers(t *testing.T) {
	for name, play := range memberScenarios {
		mutant.Catch(t, name, "changes of members in txn/route", play)
	}
}
