//go:build mutants

package metadata

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfPlans(t *testing.T) {
	for _, name := range []string{"step-keeps-one", "step-keeps-the-dead"} {
		mutant.Catch(t, name, "the steps of a change", wrongSteps)
	}
	for _, name := range []string{"plan-ignores-zones", "plan-is-greedy"} {
		mutant.Catch(t, name, "a search of all plans", betterPlan)
	}
	mutant.Catch(t, "added-trusts-founders", "the first disks of an added shard", addedShardIsWrong)
}
