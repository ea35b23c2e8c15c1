package txn

import (
	"math"
	"math/rand/v2"
	"testing"
)

// Two additions that are combined must do what they do one after the other.
func TestCombinedAdditionsCheckEachSum(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	number := func() int64 {
		return []int64{r.Int64N(9) - 4, r.Int64N(9) - 4, math.MinInt64 + r.Int64N(3), math.MaxInt64 - r.Int64N(3)}[r.IntN(4)]
	}
	succeeded := 0
	for range 50_000 {
		two := []Write{AddWithin(number(), number(), number()), AddWithin(number(), number(), number())}
		if i := r.IntN(4); i < len(two) {
			two[i] = Write{Op: OpAdd, Value: two[i].Value}
		}
		both, _, ok := two[0].Then(&two[1])
		if !ok {
			continue
		}
		before := Number(number())
		want, why := two[0].Evaluate(before, true, 0)
		if why == 0 {
			want, why = two[1].Evaluate(want.Value, true, 0)
		}
		if why == 0 {
			succeeded++
		}
		if got, failure := both.Evaluate(before, true, 0); string(got.Value) != string(want.Value) || (failure == 0) != (why == 0) {
			t.Fatalf("%+v at %s: %s (%v), want %s (%v)", two, before, got.Value, failure, want.Value, why)
		}
	}
	if succeeded < 1000 {
		t.Errorf("only %d pairs have succeeded", succeeded)
	}
}
