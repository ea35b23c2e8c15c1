package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// foreseesFromBehind gives a transaction to a state that lacks the last write before its read, as a
// replaced leader does. The present leader commits it, so a no would be wrong.
func foreseesFromBehind(t *testing.T) bool {
	key := []byte("a")
	for _, deletes := range []bool{false, true} {
		behind, present := newOne(t), newOne(t)
		for _, o := range []*one{behind, present} {
			o.do(wire.KindSubmit, submit(1, writes("a")))
		}
		present.do(wire.KindSubmit, submit(2, txn.Work{Writes: []txn.Write{{Key: key, Delete: deletes}}}))
		v, work := present.Value(key), writes("b")
		work.Reads = []txn.Read{{Key: key, Found: v.Found, At: v.At}}
		decoder := NewDecoder(0, topology.NewMap(1))
		c, bad := decoder.Decode(Encode(wire.KindSubmit, submit(3, work)))
		if bad != nil {
			t.Fatal(bad)
		}
		if status, _, ok := present.Foresee(c.(Transaction)); !ok || status != txn.StatusCommitted {
			t.Fatalf("the present leader foresees %v, %v", status, ok)
		}
		if _, _, ok := behind.Foresee(c.(Transaction)); ok {
			return true
		}
	}
	return false
}

func TestAReplacedLeaderForeseesNothingAboutLaterReads(t *testing.T) {
	if foreseesFromBehind(t) {
		t.Error("a state that is behind a read foresees a result")
	}
}
