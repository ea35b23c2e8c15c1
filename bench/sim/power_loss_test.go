package sim

import "testing"

// Any hosts lose power, at once or one after another. No transaction is lost in part, and no shard
// loses more than the loss window.
func TestSlowPowerLoss(t *testing.T) {
	for seed := int64(1); seed <= 12; seed++ {
		if _, err := RunPowerLoss(seed); err != nil {
			t.Errorf("%v\nrepeat it with: go run ./cmd/anode-lab sim --power --seeds 1 --seed %d", err, seed)
		}
	}
}
