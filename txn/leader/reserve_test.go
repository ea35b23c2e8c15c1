package leader

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// A client that has reached its limit of records can still delete, up to a further limit.
func TestDeletesGetThroughAboveTheRecords(t *testing.T) {
	o := newOne(t)
	var batch [][]byte
	for i := range uint64(twopc.MaxRecords) {
		batch = append(batch, participant.Encode(wire.KindSubmit, submit(i+1, writes("k"))))
	}
	o.log(batch...)
	o.send(wire.KindSubmit, submit(twopc.MaxRecords+1, writes("k")))
	o.wantOverload("too many transactions of this client")
	for i := range uint64(twopc.ReservedRecords) {
		o.want(o.status(wire.KindSubmit, submit(twopc.MaxRecords+2+i, deletes("k"))), txn.StatusCommitted, "a delete")
	}
	if o.has("k") {
		t.Error("the key is still there")
	}
	o.send(wire.KindSubmit, submit(1<<20, deletes("k")))
	o.wantOverload("too many transactions of this client")
	raised := enc(&txn.Submit{ID: tid(1<<20 + 1), Session: 1, LowWater: twopc.MaxRecords, Work: deletes("k")})
	o.want(o.status(wire.KindSubmit, raised), txn.StatusCommitted, "the one that raises the mark")
}

// A delete of a locked key can wait when there is no place for other requests.
func TestDeletesWaitInReservedPlaces(t *testing.T) {
	o := hold(t, writes("k"))
	seq := uint64(2)
	for ; o.waits() < maxWaiting; seq++ {
		o.send(wire.KindSubmit, submit(seq, writes("k")))
	}
	o.wantAnswers("")
	o.send(wire.KindSubmit, submit(seq, writes("k")))
	o.wantOverload("too many requests wait")
	o.replies = nil
	seq++
	for range reservedWaiting {
		o.send(wire.KindSubmit, submit(seq, deletes("k")))
		seq++
	}
	o.wantAnswers("")
	o.send(wire.KindSubmit, submit(seq, deletes("k")))
	o.wantOverload("too many requests wait")
	if n := o.waits(); n != maxWaiting+reservedWaiting {
		t.Errorf("%d wait", n)
	}
	o.want(o.status(wire.KindSubmit, submit(seq+1, deletes("other"))), txn.StatusCommitted, "one that need not wait")
	o.replies = nil
	o.status(wire.KindCommit, commit(1))
	if answers := o.answered(); strings.Count(answers, "committed") != maxWaiting+reservedWaiting+1 || o.has("k") {
		t.Errorf("%d were carried out", strings.Count(answers, "committed"))
	}
}

// open opens a session for a client.
func (o *one) open(client txn.ClientID, first uint64, clears bool) (session txn.SessionReply, status txn.Status) {
	o.t.Helper()
	r := o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: client, First: first, DeletesOnly: clears}))
	if r.Kind != wire.KindSessionReply {
		return session, o.txnReply(r).Status
	}
	if err := txn.SessionReplyBody.Decode(r.Body, &session); err != nil {
		o.t.Fatalf("%v", err)
	}
	return session, 0
}
