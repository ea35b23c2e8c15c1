package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
)

// Tests and mutants rely on the runs of the other seeds.
func TestOnlySomeSeedsDrawSettings(t *testing.T) {
	const end = FirstWithSettings + seedsWithSettings
	for seed, want := range map[int64]bool{-1: false, 1: false, FirstWithSettings - 1: false, FirstWithSettings: true, end - 1: true, end: false} {
		if got := newSimulation(seed).plan().Settings.Drawn(); got != want {
			t.Errorf("seed %d draws settings: %t", seed, got)
		}
	}
}

// All kinds of runs have the settings of their seed.
func TestAllModesDrawSettings(t *testing.T) {
	const seed = FirstWithSettings
	plans := map[string]Plan{
		"swarm":        newCutSimulation(seed, true, Cut{}).plan(),
		"loss":         Mode{Loss: true}.newLoss(seed).plan(),
		"lasting":      newLasting(seed, lastingFaults[0]).plan(),
		"bystander":    newBystander(seed, troubles[0]).plan(),
		"shard outage": newShardOutage(seed, shardFaults[0]).plan(),
	}
	for name, p := range plans {
		if !p.Settings.Drawn() {
			t.Errorf("%s has no settings", name)
		}
	}
}

func TestRunsHaveEveryFeatureLevel(t *testing.T) {
	seen := map[wire.Level]bool{}
	for seed := range int64(2000) {
		seen[Mode{}.limit(DrawSettings(FirstWithSettings+seed), seed).Level] = true
	}
	for level := feature.Oldest; level <= feature.Newest; level++ {
		if !seen[level] {
			t.Errorf("no run has level %d", level)
		}
	}
}
