package participant

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// newestOne is newOne at the newest feature level.
func newestOne(t failer) *one {
	o := newOne(t)
	o.log(Encode(wire.KindLevel, enc(&twopc.Level{To: feature.Newest})))
	return o
}

func add(key string, delta int64) txn.Work {
	return txn.Work{Writes: []txn.Write{{Key: []byte(key), Op: txn.OpAdd, Value: txn.Number(delta)}}}
}

func insert(key, value string) txn.Work {
	return txn.Work{Writes: []txn.Write{{Key: []byte(key), Op: txn.OpIfAbsent, Value: []byte(value)}}}
}

func appendTo(keys ...string) (w txn.Work) {
	for _, k := range keys {
		w.Writes = append(w.Writes, txn.Write{Key: []byte(k), Op: txn.OpAppend, Value: []byte("x")})
	}
	return w
}

func (o *one) wantValue(key, want string) {
	o.t.Helper()
	if got := o.Value([]byte(key)); string(got.Value) != want {
		o.t.Errorf("%s holds %q, want %q", key, got.Value, want)
	}
}

func TestOperations(t *testing.T) {
	o := newestOne(t)
	if r := o.do(wire.KindSubmit, submit(1, add("n", 5))); r.Status != txn.StatusCommitted || !slices.Equal(r.Sums, []int64{5}) {
		t.Errorf("the first number: %+v", r)
	}
	if r := o.do(wire.KindSubmit, submit(2, add("n", -7))); r.Status != txn.StatusCommitted || !slices.Equal(r.Sums, []int64{-2}) {
		t.Errorf("the second one: %+v", r)
	}
	o.want(o.status(wire.KindSubmit, submit(3, insert("k", "v"))), txn.StatusCommitted, "a new key")
	// One operation fails, and the transaction has no effect.
	r := o.do(wire.KindSubmit, submit(4, join(add("n", 1), insert("k", "w"))))
	if r.Status != txn.StatusNo || r.Failure != txn.FailureCondition || string(r.Key) != "k" {
		t.Errorf("an old key: %+v", r)
	}
	o.wantValue("n", "-2")
	o.wantValue("k", "v")
	o.checkSums()
}

// A retransmitted request gets the first result. It does not add again.
func TestTheRecordKeepsTheSum(t *testing.T) {
	if repeatedSumDiffers(t) {
		t.Error("another sum than the first time")
	}
}

func repeatedSumDiffers(t *testing.T) bool {
	o := newestOne(t)
	first := o.do(wire.KindSubmit, submit(1, add("n", 5)))
	o.do(wire.KindSubmit, submit(2, add("n", 1)))
	again := o.do(wire.KindSubmit, submit(1, add("n", 5)))
	o.wantValue("n", "6")
	return !slices.Equal(again.Sums, first.Sums)
}

// A vote on an operation is a promise of its result, because nobody can write the key until the
// outcome. A snapshot contains it.
func TestOperationsOfSeveralShards(t *testing.T) {
	o := newestOne(t)
	o.do(wire.KindSubmit, submit(1, add("n", 5)))
	r := o.do(wire.KindPrepare, prepare(2, join(add("n", 1), insert("k", "v"))))
	o.want(r.Status, txn.StatusYes, "the vote")
	if !slices.Equal(r.Sums, []int64{6}) {
		t.Errorf("the vote promises %v", r.Sums)
	}
	o.want(o.status(wire.KindSubmit, submit(3, add("n", 1))), txn.StatusNo, "an addition to a locked key")
	o.wantValue("n", "5")
	copied := newState()
	g := copied.Stage()
	whole, _, _, err := o.Snapshot().Piece(nil, 1<<20)
	if err != nil || g.Add(whole) != nil {
		t.Fatal("no snapshot")
	}
	copied.Restore(g)
	for _, s := range []*one{o, {t: t, State: copied}} {
		s.want(s.status(wire.KindCommit, commit(2)), txn.StatusCommitted, "the commit")
		s.wantValue("n", "6")
		s.wantValue("k", "v")
	}
	r = o.do(wire.KindPrepare, prepare(4, insert("k", "w")))
	if r.Status != txn.StatusNo || r.Failure != txn.FailureCondition {
		t.Errorf("the vote on an old key: %+v", r)
	}
}

// Older versions ignore what an operation is, and set the key. As long as there may be some, all
// replicas do the same.
func TestOperationsNeedTheirLevel(t *testing.T) {
	if evaluatesBelowItsLevel(t) {
		t.Error("a shard evaluates an operation below its level")
	}
}

func evaluatesBelowItsLevel(t *testing.T) bool {
	o := newOne(t)
	o.log(Encode(wire.KindLevel, enc(&twopc.Level{To: feature.Operations - 1})))
	o.do(wire.KindSubmit, submit(1, add("n", 5)))
	o.do(wire.KindSubmit, submit(2, add("n", 5)))
	return string(o.Value([]byte("n")).Value) != "5"
}

// An older leader can log an operation of a later level, and so can a merge of proposals. Replicas
// of all versions must then find it malformed.
func TestEachOperationWaitsForItsLevel(t *testing.T) {
	if wrong := evaluatedTooEarly(t); wrong != "" {
		t.Error(wrong)
	}
}

func evaluatedTooEarly(t *testing.T) string {
	old := map[txn.Operation]wire.Level{txn.OpAddWithin: feature.HotKeys, txn.OpAddStrict: feature.HotKeys, txn.OpAppendStrict: feature.HotKeys}
	for op := range txn.Operation(math.MaxUint8) {
		from := max(old[op], op.Level())
		if from == 0 {
			continue
		}
		w := txn.AddWithin(1, 0, 1)
		w.Key, w.Op = []byte("n"), op
		_, want := w.Evaluate(nil, false, 0)
		for level, want := range map[wire.Level]txn.Failure{from - 1: txn.FailureMalformed, from: want} {
			o := newOne(t)
			o.log(Encode(wire.KindLevel, enc(&twopc.Level{To: level})))
			if r := o.do(wire.KindSubmit, submit(1, txn.Work{Writes: []txn.Write{w}})); r.Failure != want {
				return fmt.Sprintf("operation %d at level %d fails with %q, want %q", op, level, r.Failure, want)
			}
		}
	}
	return ""
}

// Short appends to long values must not make a transaction that takes more memory than others.
func TestAppendsHaveTheLimitOfATransaction(t *testing.T) {
	o := newestOne(t)
	long := txn.Work{Writes: []txn.Write{{Key: []byte("k"), Value: make([]byte, txn.MaxValueBytes-1)}}}
	o.want(o.status(wire.KindSubmit, submit(1, long)), txn.StatusCommitted, "a long value")
	var keys []string
	for range txn.MaxTransactionBytes/txn.MaxValueBytes + 1 {
		keys = append(keys, "k")
	}
	if r := o.do(wire.KindSubmit, submit(2, appendTo(keys...))); r.Failure != txn.FailureTooLarge {
		t.Errorf("%d appends: %+v", len(keys), r)
	}
	o.want(o.status(wire.KindSubmit, submit(3, appendTo("k"))), txn.StatusCommitted, "one append")
	if r := o.do(wire.KindSubmit, submit(4, appendTo("k"))); r.Failure != txn.FailureTooLarge {
		t.Errorf("an append to the longest value: %+v", r)
	}
}
