package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
)

// A count has no pairs, ends after a bounded number of keys, and stops before a prepared write.
func TestACountIsMadeInSteps(t *testing.T) {
	o := newOne(t)
	for i := range uint64(txn.MaxScanVisits/512 + 1) {
		var keys []string
		for k := range 512 {
			keys = append(keys, fmt.Sprintf("%06d", 512*int(i)+k))
		}
		o.want(o.status(wire.KindSubmit, submit(1+i, writes(keys...))), txn.StatusCommitted, "put")
	}
	o.want(o.status(wire.KindSubmit, submit(20, deletes("000007"))), txn.StatusCommitted, "delete")
	o.want(o.status(wire.KindPrepare, prepare(21, writes("004100"))), txn.StatusYes, "prepare")
	r := txn.ScanRequest{CountOnly: true, Limit: 1}
	for _, want := range []struct {
		count uint64
		next  string
	}{{txn.MaxScanVisits - 1, "004096"}, {4, "004100"}} {
		page, ok := o.scan(r)
		if !ok || page.Count != want.count || len(page.Pairs) > 0 || string(page.Next) != want.next {
			t.Errorf("%d keys and %d pairs before %q, want %+v", page.Count, len(page.Pairs), page.Next, want)
		}
		r = page.Rest(r)
	}
	if page, ok := o.scan(r); ok {
		t.Errorf("it does not wait for the outcome: %+v", page)
	}
	o.do(wire.KindCommit, commit(21))
	if page, ok := o.page(); !ok || page.Count != 508 || page.More {
		t.Errorf("after the outcome: %d keys, more: %v", page.Count, page.More)
	}
}

// The timestamp of a count is in the log of the new leader. The old one does not know yet that it
// no longer leads. Its clock cannot reach the timestamp, because nothing that it proposes is
// chosen.
func TestALeaderThatNoLongerLeadsDoesNotCount(t *testing.T) {
	o := newOne(t)
	o.logAt(1000, set(1, "k", "one"))
	for range 3 {
		if page, ok := o.scan(txn.ScanRequest{CountOnly: true, Time: 2000}); ok {
			t.Fatalf("the old leader counts: %+v", page)
		}
		o.now = o.now.Add(times.AdvanceInterval)
		o.Tick(o.now)
		o.takeReady()
	}
	if len(o.pending) == 0 || o.pending[0][0] != byte(wire.KindAdvance) || len(o.replies) > 0 {
		t.Errorf("proposed %q and replied %v, want an Advance and no reply", o.pending, o.replies)
	}
	o.Follow(4)
	o.takeReady()
	if len(o.replies) == 0 {
		t.Fatal("the count is not refused when the replica learns of the new leader")
	}
	for _, r := range o.replies {
		if bad := o.refusal(r); bad.Reason != txn.ReasonNotLeader || bad.Kind != wire.KindScan {
			t.Errorf("%+v", bad)
		}
	}
}

// A linearizable count names the last op that has changed its range, also if it was remembered.
func TestACountNamesItsLastChange(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindSubmit, submit(1, writes("a", "b"))), txn.StatusCommitted, "put")
	o.want(o.status(wire.KindSubmit, submit(2, deletes("b"))), txn.StatusCommitted, "delete")
	for range 2 {
		page, _ := o.Leader.page(&txn.ScanRequest{CountOnly: true, Linearizable: true})
		if page.Count != 1 || page.Changed != page.At.Op {
			t.Errorf("%+v", page)
		}
	}
}

func TestAScanLooksForAValue(t *testing.T) {
	o := newOne(t)
	for i, value := range []string{"x", "xx", "x", "y", "x"} {
		o.logAt(txn.Timestamp(1000+i), set(uint64(1+i), fmt.Sprint("k", i), value))
	}
	page, ok := o.scan(txn.ScanRequest{Equal: []byte("x"), Limit: 2})
	if !ok || len(page.Pairs) != 2 || string(page.Pairs[1].Key) != "k2" || string(page.Next) != "k3" {
		t.Errorf("%+v", page)
	}
	if page, _ := o.scan(txn.ScanRequest{Equal: []byte("x"), CountOnly: true}); page.Count != 3 {
		t.Errorf("counted %+v", page)
	}
	o.do(wire.KindScan, txn.ScanRequestBody.Append(nil, &txn.ScanRequest{Equal: make([]byte, txn.MaxEqualBytes+1)}))
	if bad := o.refusal(o.replies[len(o.replies)-1]); bad.Reason != txn.ReasonMalformed {
		t.Errorf("a long value: %+v", bad)
	}
}
