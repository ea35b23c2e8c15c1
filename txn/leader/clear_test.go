package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// A client matches a refusal by ID or nonce, and retransmits its request after this one.
func TestARequestInPlaintextIsRefusedWithTheCause(t *testing.T) {
	o := newOne(t)
	o.replies = nil
	from := wire.Addr{}
	o.RefuseClear(from, wire.KindSubmit, submit(1, writes("k")))
	o.RefuseClear(from, wire.KindRead, enc(&txn.ReadRequest{Nonce: 5, Keys: [][]byte{[]byte("k")}}))
	o.RefuseClear(from, wire.KindScan, enc(&txn.ScanRequest{Nonce: 6}))
	o.RefuseClear(from, wire.KindSubmit, []byte("garbage"))
	o.RefuseClear(from, wire.KindRead, []byte("garbage"))
	o.takeReady()
	o.wantPending()
	want := []txn.Refusal{{ID: tid(1)}, {Nonce: 5}, {Nonce: 6}, {}}
	if len(o.replies) != len(want) {
		t.Fatalf("%d replies", len(o.replies))
	}
	for i, r := range o.replies {
		if got := o.refusal(r); got.ID != want[i].ID || got.Nonce != want[i].Nonce || got.Reason != txn.ReasonNotReady || got.Detail != needsLogin {
			t.Errorf("reply %d: %+v", i, got)
		}
	}
}
