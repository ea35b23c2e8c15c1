package txn

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
)

// These tests walk the table. They try each operation with all sample arguments on all sample keys.

// Shards at these levels exist, so the levels get no further operation, and lose none.
func TestANewOperationHasANewLevel(t *testing.T) {
	const released = OpAppendStrict // the last operation of feature.Oldest
	for i, row := range operations {
		switch old := Operation(i) <= released; {
		case old && row.level != 0:
			t.Errorf("operation %d has moved to level %d", i, row.level)
		case !old && row.level <= feature.LastRelease:
			t.Errorf("operation %d has level %d, at which other versions do not know it: add a level", i, row.level)
		case row.level > feature.Newest:
			t.Errorf("operation %d needs a level beyond feature.Newest", i)
		}
	}
}

func TestMissingLevel(t *testing.T) {
	row := &operations[OpAppend]
	row.level = feature.Newest // as for a new operation
	defer func() { row.level = 0 }()
	work := Work{Writes: []Write{{}, {Op: OpAppend}}}
	for level, want := range map[wire.Level]wire.Level{feature.Newest - 1: feature.Newest, feature.Newest: 0} {
		if got := work.MissingLevel(level); got != want {
			t.Errorf("at level %d the work lacks level %d, want %d", level, got, want)
		}
	}
}

// held is what a key holds.
type held struct {
	value  string
	found  bool
	expiry Expiry
}

var sampleValues = []string{"", "a", "5", "-3", "007", "9223372036854775807", strings.Repeat("long", maxDigits)}

func sampleKeys() []held {
	keys := []held{{}}
	for _, value := range sampleValues {
		keys = append(keys, held{value, true, 0}, held{value, true, 100})
	}
	return keys
}

// after returns what the key holds after a write.
func (k held) after(w Write) (held, Failure) {
	set, why := w.Evaluate([]byte(k.value), k.found, k.expiry)
	if why != 0 || set.Delete {
		return held{}, why
	}
	return held{string(set.Value), true, set.Expiry}, 0
}

// sampleWrites returns valid writes of an operation. They have Old only if it makes a difference.
func sampleWrites(t *testing.T, op Operation) (writes []Write) {
	t.Helper()
	if op.row().evaluate == nil {
		t.Fatalf("operation %d has no evaluation", op)
	}
	var all []Write
	for _, old := range [][]byte{nil, []byte("a"), []byte("5"), AddWithin(0, -3, 6).Old} {
		for _, value := range sampleValues {
			all = append(all, Write{Op: op, Value: []byte(value), Old: old}, Write{Op: op, Value: []byte(value), Old: old, Expiry: 7})
		}
		if !op.row().relative {
			all = append(all, Write{Op: op, Delete: true, Old: old})
		}
	}
	keys := sampleKeys()
	for _, w := range all {
		without := w
		without.Old = nil
		succeeds, usesOld := false, false
		for _, k := range keys {
			got, why := k.after(w)
			other, whyOther := k.after(without)
			succeeds, usesOld = succeeds || why == 0, usesOld || got != other || why != whyOther
		}
		if succeeds && (w.Old == nil || usesOld) {
			writes = append(writes, w)
		}
	}
	if len(writes) == 0 {
		t.Fatalf("operation %d succeeds with no sample: add one with its kind of argument", op)
	}
	return writes
}

// Clients, leaders and replicas rely on the properties instead of evaluating the operation.
func TestPropertiesDescribeTheEvaluation(t *testing.T) {
	type properties struct{ relative, adds, appends bool }
	for i, row := range operations {
		seen := properties{adds: true, appends: true}
		for _, w := range sampleWrites(t, Operation(i)) {
			for _, k := range sampleKeys() {
				got, why := k.after(w)
				if why != 0 {
					continue
				}
				seen.relative = seen.relative || got.value != string(w.Value) || got.found == w.Delete
				seen.adds = seen.adds && got.value == string(Number(numberIn([]byte(k.value))+numberIn(w.Value)))
				seen.appends = seen.appends && got.value == k.value+string(w.Value)
			}
		}
		seen.appends = seen.appends && seen.relative // to insert a key also appends to nothing
		if stated := (properties{row.relative, row.adds, row.appends}); stated != seen {
			t.Errorf("operation %d: the table says %+v, but it behaves as %+v", i, stated, seen)
		}
	}
}

func TestEachEvaluationKeepsTheRules(t *testing.T) {
	for i := range operations {
		for _, w := range sampleWrites(t, Operation(i)) {
			for _, k := range sampleKeys() {
				if rule := brokenRule(w, k); rule != "" {
					t.Fatalf("%s on %+v: %s", describe(w), k, rule)
				}
			}
		}
	}
}

// brokenRule returns an assumption of other packages that an evaluation does not meet, or "".
func brokenRule(w Write, k held) string {
	w.Key = []byte("key")
	now := []byte(k.value)
	set, why := w.Evaluate(now, k.found, k.expiry)
	if string(now) != k.value {
		return "it changes the stored value in place"
	}
	value := bytes.Clone(set.Value)
	clear(now)
	switch {
	case why != 0:
		return ""
	case set.Op != OpSet || set.Old != nil || string(set.Key) != "key":
		return "the result is no plain write of the key"
	case !bytes.Equal(set.Value, value):
		return "the result shares memory with the store"
	case w.Relative() && set.Delete:
		return "clients assume that the key exists after a relative write"
	case w.Relative() && k.found && set.Expiry != k.expiry:
		return "clients assume that a relative write keeps the expiry"
	case !w.Relative() && set.Expiry != w.Expiry:
		return "clients assume that the key gets the expiry of the write"
	case !w.Appends() && len(value) > max(len(w.Value), maxDigits):
		return "leaders assume that only an append needs more memory than its argument or a number"
	case w.Adds() && !w.HasSum():
		return "an addition returns its sum"
	case w.HasSum() && !w.IsStrict() && w.Sum(value) != numberIn(value):
		return "a client that evaluates the write takes the new value for the sum"
	}
	return ""
}

// Two writes of one key become one with the same effect, whatever the key holds. Only sums may fit
// that did not fit on the way, and what a later write replaces is not checked, except a condition.
func TestThenHasTheEffectOfBoth(t *testing.T) {
	var writes []Write
	for i := range operations {
		writes = slices.Concat(writes, sampleWrites(t, Operation(i)))
	}
	keys := sampleKeys()
	for _, first := range writes {
		for _, second := range writes {
			if wrong := wrongCombination(first, second, keys); wrong != "" {
				t.Fatalf("%s and then %s: %s", describe(first), describe(second), wrong)
			}
		}
	}
}

func wrongCombination(first, second Write, keys []held) string {
	both, known, ok := first.Then(&second)
	if !ok {
		if !first.IsStrict() && !second.IsStrict() && !first.Relative() {
			return "the client reads the key without need"
		}
		return ""
	}
	for _, k := range keys {
		got, why := held{}, known
		if known == 0 {
			got, why = k.after(both)
		}
		between, failed := k.after(first)
		want, wantWhy := between.after(second)
		if wantWhy == FailureOverflow && both.Op == OpAddWithin {
			wantWhy = FailureCondition // such a sum is beyond any bounds
		}
		switch {
		case failed != 0 && why == 0:
			return fmt.Sprintf("on %+v the first failure is lost", k)
		case failed == 0 && (got != want || why != wantWhy):
			return fmt.Sprintf("%+v becomes %+v (%v), want %+v (%v)", k, got, why, want, wantWhy)
		}
	}
	return ""
}

func describe(w Write) string {
	return fmt.Sprintf("operation %d (value %q, old %q, delete %v, expiry %d)", w.Op, w.Value, w.Old, w.Delete, w.Expiry)
}

// A write that needs no new value takes no memory from the heap, not even for the write itself.
func TestTheTableDoesNotAllocate(t *testing.T) {
	value := []byte("v")
	allocations := testing.AllocsPerRun(10, func() {
		w := Write{Op: OpIfEqual, Value: value, Old: value}
		if _, why := w.Evaluate(value, true, 0); why != 0 || w.Relative() || w.HasSum() {
			t.Error(why)
		}
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}
