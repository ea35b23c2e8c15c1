package txn

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestEvaluate(t *testing.T) {
	long := strings.Repeat("x", MaxValueBytes)
	for _, c := range []struct {
		write Write
		now   string // "-" if the key does not exist
		want  string // the value, "-", or a Failure
	}{
		{Write{Value: []byte("v")}, "w", "v"},
		{Write{Delete: true}, "w", "-"},

		{Write{Op: OpAdd, Value: Number(5)}, "-", "5"},
		{Write{Op: OpAdd, Value: Number(-5)}, "3", "-2"},
		{Write{Op: OpAdd, Value: Number(5)}, "", FailureNumber.String()},
		{Write{Op: OpAdd, Value: Number(5)}, "5 ", FailureNumber.String()},
		{Write{Op: OpAdd, Value: Number(5)}, "9223372036854775808", FailureNumber.String()},
		{Write{Op: OpAdd, Value: Number(5)}, long, FailureNumber.String()},
		{Write{Op: OpAdd, Value: Number(1)}, "9223372036854775807", FailureOverflow.String()},
		{Write{Op: OpAdd, Value: Number(math.MinInt64)}, "9223372036854775807", "-1"},
		{Write{Op: OpAdd, Value: Number(math.MinInt64)}, "-1", FailureOverflow.String()},
		{Write{Op: OpAdd, Value: []byte("five")}, "3", FailureMalformed.String()},

		{Write{Op: OpAppend, Value: []byte("b")}, "-", "b"},
		{Write{Op: OpAppend, Value: []byte("b")}, "a", "ab"},
		{Write{Op: OpAppend, Value: []byte("b")}, long, FailureTooLarge.String()},

		{Write{Op: OpIfAbsent, Value: []byte("v")}, "-", "v"},
		{Write{Op: OpIfAbsent, Value: []byte("v")}, "", FailureCondition.String()},

		{Write{Op: OpIfEqual, Value: []byte("v"), Old: []byte("w")}, "w", "v"},
		{Write{Op: OpIfEqual, Delete: true, Old: []byte("w")}, "w", "-"},
		{Write{Op: OpIfEqual, Value: []byte("v"), Old: []byte("w")}, "x", FailureCondition.String()},
		{Write{Op: OpIfEqual, Value: []byte("v")}, "", "v"},
		{Write{Op: OpIfEqual, Value: []byte("v")}, "-", FailureCondition.String()},

		{Write{Op: 77, Value: []byte("v")}, "-", FailureMalformed.String()},
	} {
		now, found := []byte(c.now), c.now != "-"
		if !found {
			now = nil
		}
		if got := effect(&c.write, now, found); got != c.want {
			t.Errorf("operation %d with %.20q on %.20q: %.40q, want %.40q", c.write.Op, c.write.Value, c.now, got, c.want)
		}
	}
}

// effect describes what a write does to a key.
func effect(w *Write, now []byte, found bool) string {
	switch set, why := w.Evaluate(now, found, 0); {
	case why != 0:
		return why.String()
	case set.Op != OpSet:
		return fmt.Sprintf("operation %d", set.Op)
	case set.Delete:
		return "-"
	default:
		return string(set.Value)
	}
}

// Two writes of one key become one with the same effect, whatever the key holds. Only sums may fit
// that did not fit on the way, and what a later write replaces is not checked.
func TestThenHasTheEffectOfBoth(t *testing.T) {
	value := rapid.SampledFrom([]string{"", "a", "5", "-3", "9223372036854775807"})
	write := rapid.Custom(func(t *rapid.T) *Write {
		w := &Write{Op: Operation(rapid.IntRange(int(OpSet), int(OpIfEqual)).Draw(t, "op")), Value: []byte(value.Draw(t, "value"))}
		switch w.Op {
		case OpAdd:
			w.Value = Number(rapid.Int64Range(-9, 9).Draw(t, "delta"))
		case OpIfEqual:
			w.Old = []byte(value.Draw(t, "old"))
			fallthrough
		case OpSet, OpIfAbsent:
			if w.Delete = rapid.Bool().Draw(t, "delete"); w.Delete {
				w.Value = nil
			}
		}
		return w
	})
	rapid.Check(t, func(t *rapid.T) {
		first, second := write.Draw(t, "first"), write.Draw(t, "second")
		both, why, ok := first.Then(second)
		if !ok {
			if !first.Relative() || second.Op == OpSet {
				t.Fatalf("%+v and then %+v is not known", first, second)
			}
			return
		}
		now, found := []byte(value.Draw(t, "now")), rapid.Bool().Draw(t, "found")
		if !found {
			now = nil
		}
		between, failed := first.Evaluate(now, found, 0)
		if failed != 0 {
			return
		}
		want := effect(second, between.Value, !between.Delete)
		got := why.String()
		if why == 0 {
			got = effect(&both, now, found)
		}
		if got != want {
			t.Fatalf("%+v and then %+v on %q %v: %q, want %q", first, second, now, found, got, want)
		}
	})
}
