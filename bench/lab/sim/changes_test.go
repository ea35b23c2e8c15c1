package sim

import "testing"

// Members change in a run with changes, former ones are deleted, and the run can be repeated.
func TestChanges(t *testing.T) {
	mode := Mode{Changes: true}
	one, err := mode.Run(2, Cut{})
	if err != nil {
		t.Fatalf("%v\nrepeat it with: go run ./cmd/anode-lab sim --changes --seeds 1 --seed 2", err)
	}
	if one.Situations[memberDeleted] == 0 {
		t.Errorf("no member has left: %v", one.Situations)
	}
	if two, _ := mode.Run(2, Cut{}); one.Trace != two.Trace {
		t.Errorf("the same seed gave two runs:\n%+v\n%+v", one, two)
	}
}
