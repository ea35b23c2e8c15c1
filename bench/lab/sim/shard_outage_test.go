package sim

import (
	"strings"
	"testing"
)

func TestSlowOutagesOfAShard(t *testing.T) {
	for seed := range int64(len(shardFaults)) {
		if _, err := (Mode{Lasting: true}).Run(seed, Cut{}); err != nil {
			t.Errorf("%v\nrepeat it with: go run ./cmd/anode-lab sim --lasting --seeds 1 --seed %d", err, seed)
		}
	}
}

// Without withdrawals, about every second seed leaves a key locked.
func TestSlowTheJudgeOfOutagesFailsTheLastRelease(t *testing.T) {
	const seeds = 40
	for seed := range int64(seeds) {
		_, err := newShardOutage(seed, shardFaults[0], beforeWithdrawals).run()
		if err != nil && strings.Contains(err.Error(), "cannot be used") && strings.Contains(err.Error(), "it is locked by") {
			return
		}
	}
	t.Errorf("no key has stayed locked in %d seeds", seeds)
}
