package sim

import "testing"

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
		"shard outage": newShardOutage(seed, shardFaults[0], 0).plan(),
	}
	for name, p := range plans {
		if !p.Settings.Drawn() {
			t.Errorf("%s has no settings", name)
		}
	}
}
