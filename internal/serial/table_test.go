package serial

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// Three numbers compete for each cell, and 0 is one of them.
func TestATableBehavesLikeAMap(t *testing.T) {
	var table Table[int]
	model := map[uint64]*int{}
	random := rand.New(rand.NewPCG(1, 2))
	for step := range 20_000 {
		number := random.Uint64N(3 * cells)
		want := model[number]
		if table.Get(number) != want || table.Len() != len(model) {
			t.Fatalf("step %d: number %d or the length is wrong", step, number)
		}
		if want == nil && random.IntN(4) > 0 {
			model[number] = &step
			table.Add(number, &step)
			continue
		}
		delete(model, number)
		if table.Take(number) != want {
			t.Fatalf("step %d: Take returns another value for %d", step, number)
		}
	}
	if got, want := table.Numbers(), slices.Sorted(maps.Keys(model)); !slices.Equal(got, want) {
		t.Errorf("the numbers are %d, want %d", got, want)
	}
}
