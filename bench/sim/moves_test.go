package sim

import "testing"

// Slots move in a run with moves, shards come and go, and the run can be repeated.
func TestMoves(t *testing.T) {
	mode := Mode{Moves: true}
	for seed := int64(1); seed <= always; seed++ {
		one, err := mode.Run(seed, Cut{})
		if err != nil {
			t.Fatalf("%v\nrepeat it with: go run ./cmd/anode-lab sim --moves --seeds 1 --seed %d", err, seed)
		}
		if min(one.Situations[shardAdded], one.Situations[slotsTaken], one.Situations[shardRemoved]) == 0 {
			continue
		}
		if two, _ := mode.Run(seed, Cut{}); one.Trace != two.Trace {
			t.Errorf("the same seed gave two runs:\n%+v\n%+v", one, two)
		}
		return
	}
	t.Error("no run adds a shard, moves slots and removes a shard")
}
