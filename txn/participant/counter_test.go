package participant

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

func TestTheFirstAdditionSetsTheExpiry(t *testing.T) {
	if wrong := wrongCounterExpiry(t); wrong != "" {
		t.Error(wrong)
	}
}

func wrongCounterExpiry(t *testing.T) string {
	for level, want := range map[wire.Level]txn.Timestamp{feature.Whole - 1: 0, feature.Whole: 7e9} {
		o, merged := newOne(t), join(add("n", 1), add("n", 2))
		o.log(Encode(wire.KindLevel, enc(&twopc.Level{To: level})))
		merged.Writes[0].Expiry, merged.Writes[1].Expiry = 7e9, 8e9
		o.do(wire.KindSubmit, enc(&txn.Submit{ID: tid(1), Session: 1, Work: merged, Parts: txn.Parts{0, 1}}))
		o.do(wire.KindSubmit, submit(2, txn.Work{Writes: merged.Writes[1:]}))
		if got := o.Value([]byte("n")); string(got.Value) != "5" || got.Expires != want {
			return fmt.Sprintf("at level %d the counter is %s, and expires at %d", level, got.Value, got.Expires)
		}
	}
	return ""
}
