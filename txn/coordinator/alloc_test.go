//go:build !race

// The race detector allocates where the product does not.

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// A Put allocates nothing.
func TestAPutAllocatesNothing(t *testing.T) {
	c := single(t, func(*Config) {})
	work, seq := putWork("k"), uint64(2)
	reply := make([]byte, 0, 64)
	put := func() {
		seq++
		c.Commit(0, seq, Commit{Work: work})
		if r := c.Ready(); len(r.Send) != 1 {
			t.Fatalf("%+v", r)
		}
		reply = txn.TxnReplyBody.Append(reply[:0], &txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: seq}, Status: txn.StatusCommitted})
		c.Step(0, Target{}, wire.KindTxnReply, reply)
		if r := c.Ready(); len(r.Done) != 1 {
			t.Fatalf("%+v", r)
		}
	}
	const expected = 1 // the reply, which is the test's
	if n := testing.AllocsPerRun(1000, put); n > expected {
		t.Errorf("%v allocations for a put, want %d", n, expected)
	}
}
