package sim

import "testing"

// Members change in a run with changes, former ones are deleted, and the run can be repeated.
func TestChanges(t *testing.T) {
	mode := Mode{Changes: true}
	for seed := int64(1); seed <= always; seed++ {
		one, err := mode.Run(seed, Cut{})
		if err != nil {
			t.Fatalf("%v\nrepeat it with: go run ./cmd/anode-lab sim --changes --seeds 1 --seed %d", err, seed)
		}
		if one.Situations[memberDeleted] == 0 {
			continue
		}
		if two, _ := mode.Run(seed, Cut{}); one.Trace != two.Trace {
			t.Errorf("the same seed gave two runs:\n%+v\n%+v", one, two)
		}
		return
	}
	t.Error("in no run has a member left")
}
