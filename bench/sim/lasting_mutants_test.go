//go:build mutants

package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantLasting(t *testing.T) {
	for _, awaitSync := range []bool{false, true} {
		mutant.Catch(t, "stand-in-unseen", "a hanging disk in the simulator", func() string { return standIn(awaitSync) })
	}
	for name, fault := range map[string]int64{"sick-leader-stays": 0, "latency-unmeasured": 1, "stalls-unmeasured": 2, "complaints-unheard": 3} {
		mutant.Catch(t, name, "a lasting fault in the simulator", mutant.Seeds(mutantSeeds, func(seed int64) string {
			if _, err := newLasting(seed, lastingFaults[fault]).run(); err != nil {
				return err.Error()
			}
			return ""
		}))
	}
}
