//go:build mutants

package replica

import (
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfRouting(t *testing.T) {
	for name, rule := range routingRules {
		mutant.Catch(t, name, "a node with three shards", func() string { return mutant.Complaint(rule) })
	}
}

func TestMutantsOfLoops(t *testing.T) {
	mutant.Catch(t, "clock-before-mail", "frames that arrive at each reading", stepsBeforeArrival)
	for name, story := range loopStories {
		mutant.Catch(t, name, "a loop with four replicas", func() string { return mutant.Complaint(func() { withFour(2*time.Second, story) }) })
	}
}
