package sim

import "testing"

func TestSlowOutagesOfAShard(t *testing.T) {
	for seed := range int64(len(shardFaults)) {
		if _, err := (Mode{Lasting: true}).Run(seed, Cut{}); err != nil {
			t.Errorf("%v\nrepeat it with: go run ./cmd/anode-lab sim --lasting --seeds 1 --seed %d", err, seed)
		}
	}
}
