package txn

import (
	"fmt"
	"math"
	"strings"
	"testing"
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
