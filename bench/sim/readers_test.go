package sim

import "testing"

// In a run with readers, the kernels answer most plain reads, also between two steps of a leader.
func TestMostReadsOfReadersHit(t *testing.T) {
	for seed := int64(1); seed <= swarms; seed++ {
		s := Mode{Access: true}.newSimulation(seed, Cut{})
		if s.plan().Readers == 0 {
			continue
		}
		r, err := guarded(seed, s.run)
		if err != nil {
			t.Fatal(err)
		}
		if hits, reads := r.Hits(); 2*hits > reads && r.Situations[hitBetween] > 0 && r.Situations[hitOfUser] > 0 {
			return
		}
	}
	t.Error("no run in which most reads hit")
}
