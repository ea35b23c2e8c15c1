package participant

import (
	"bytes"
	"cmp"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// sized writes a value of n bytes.
func sized(key string, n int) txn.Work {
	return txn.Work{Writes: []txn.Write{{Key: []byte(key), Value: bytes.Repeat([]byte(key), n)}}}
}

// hashAt returns the hash of a state with values around the size from which XXH3 is used.
func hashAt(t failer, level wire.Level) uint64 {
	o := newOne(t)
	o.do(wire.KindLevel, enc(&twopc.Level{To: level}))
	for i, n := range []int{900, 1023, 1024, 30000} {
		o.do(wire.KindSubmit, withoutLastField(submit(uint64(i+1), sized("a", n))))
	}
	o.do(wire.KindPrepare, withoutLastField(prepare(5, sized("b", 5000))))
	return o.Hash()
}

// withoutLastField returns a command as clients sent it before its last flag was added. The state
// has the hashes of commands, so the same state needs the same bytes.
func withoutLastField(body []byte) []byte {
	body[0]-- // the length of the array
	return body[:len(body)-1]
}

// Snapshots contain the hash, and other versions of the program verify it. So the hash of a feature
// level never changes.
func TestTheHashOfALevelStays(t *testing.T) {
	if wrong := hashChanged(t); wrong != "" {
		t.Error(wrong)
	}
}

func hashChanged(t failer) string {
	for level, want := range map[wire.Level]uint64{5: 0xad0c2a8e641efe0c, 6: 0xddea3451cf7d99e2} {
		if got := hashAt(t, level); got != want {
			return fmt.Sprintf("level %d has the hash %#x, want %#x", level, got, want)
		}
	}
	return ""
}

// A large transaction is recognized when it is retransmitted after the level has risen. A snapshot
// with values of both levels is accepted, and its copy goes on like the original.
func TestLargeValuesOutlastTheirLevel(t *testing.T) {
	if wrong := raiseAmongLargeValues(t); wrong != "" {
		t.Error(wrong)
	}
}

func raiseAmongLargeValues(t failer) string {
	o := newOne(t)
	large := func(seq uint64, key string) []byte { return Encode(wire.KindSubmit, submit(seq, sized(key, 5000))) }
	o.log(large(1, "a"))
	o.log(large(2, "b"), Encode(wire.KindLevel, enc(&twopc.Level{To: 6})), large(3, "c"))
	o.log(large(4, "a"))
	for i, key := range []string{"a", "b", "c", "a"} {
		seq := uint64(i + 1)
		if r := o.log(large(seq, key), large(seq, "x")); r[0].Status != txn.StatusCommitted || r[1].Status != txn.StatusMismatch {
			return fmt.Sprintf("transaction %d again: %v; another one with its ID: %v", seq, r[0].Status, r[1].Status)
		}
	}
	other := &one{t: t, State: newState()}
	data, _, _, err := o.Snapshot().Piece(nil, 1<<20)
	staged := other.Stage()
	if err = cmp.Or(err, staged.Add(data), staged.Complete()); err != nil {
		return err.Error()
	}
	other.Restore(staged)
	o.log(large(5, "b"))
	if other.log(large(5, "b")); other.Hash() != o.Hash() {
		return "the copy goes on in another way"
	}
	return ""
}
