package leader

import (
	"strconv"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

func (o *one) raiseTo(level wire.Level) {
	o.log(participant.Encode(wire.KindLevel, enc(&twopc.Level{To: level})))
}

func manyDeletes(n int) (w txn.Work) {
	for i := range int64(n) {
		w.Writes = append(w.Writes, txn.Write{Key: strconv.AppendInt(nil, i, 36), Delete: true})
	}
	return w
}

func TestLargeWorkCommits(t *testing.T) {
	o := newOne(t)
	longer := txn.Work{Writes: []txn.Write{{Key: []byte("k"), Op: txn.OpAppend, Value: []byte("v")}}}
	o.want(o.status(wire.KindSubmit, submit(1, large("k"))), txn.StatusCommitted, "put")
	o.want(o.status(wire.KindSubmit, submit(2, longer)), txn.StatusCommitted, "append")
	o.want(o.status(wire.KindSubmit, submit(3, manyDeletes(100_000))), txn.StatusCommitted, "deletes")
}

func TestSilenceLastsUntilTheCommit(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindPrepare, prepare(1, large("usual"))), txn.StatusYes, "prepare")
	if o.Silence() > 0 {
		t.Error("silence for usual work")
	}
	o.want(o.status(wire.KindPrepare, prepare(2, manyDeletes(30_000))), txn.StatusYes, "prepare")
	if o.Silence() < wire.Second {
		t.Error("no silence while prepared")
	}
	o.want(o.status(wire.KindCommit, commit(2)), txn.StatusCommitted, "commit")
	if o.Silence() > 0 {
		t.Error("silence afterwards")
	}
	o.send(wire.KindSubmit, submit(3, manyDeletes(30_000)))
	if o.Silence() < wire.Second {
		t.Error("no silence in flight")
	}
}

func TestOnlyNewLargeRequestsAreRefusedUnread(t *testing.T) {
	o := newOne(t)
	value := make([]byte, txn.MaxValueBytes)
	work := txn.Work{Writes: []txn.Write{{Key: []byte("a"), Value: value}, {Key: []byte("b"), Value: value}}}
	o.want(o.status(wire.KindSubmit, submit(1, work)), txn.StatusCommitted, "with room")
	o.SetMemory(20<<20, "n2")
	o.want(o.status(wire.KindSubmit, submit(1, work)), txn.StatusCommitted, "its repetition")
	o.replies = nil
	body := submit(2, work)
	o.send(wire.KindSubmit, body[:len(body)-100]) // a decoder would find it malformed
	if f := o.refusal(o.replies[0]); f.Reason != txn.ReasonOutOfMemory || f.ID.Seq != 2 || !strings.Contains(f.Detail, "needs 50 MB") {
		t.Errorf("%+v", f)
	}
}

func TestLargeDeletesNeedSpareMemory(t *testing.T) {
	o := newOne(t)
	full := txn.Work{Writes: []txn.Write{{Key: []byte("FULL"), Value: make([]byte, txn.MaxValueBytes)}}}
	o.want(o.status(wire.KindSubmit, submit(1, full)), txn.StatusCommitted, "put")
	o.SetMemory(txn.MaxValueBytes, "n2")
	o.want(o.status(wire.KindSubmit, submit(2, manyDeletes(20_000))), txn.StatusCommitted, "deletes on a full shard")
	o.Tick(o.now) // the tombstones go
	o.takeReady()
	o.flush()
	o.replies = nil
	o.send(wire.KindSubmit, submit(3, manyDeletes(40_000)))
	if f := o.refusal(o.replies[0]); f.Reason != txn.ReasonOutOfMemory || !strings.Contains(f.Detail, "fewer keys") {
		t.Errorf("%+v", f)
	}
	o.send(wire.KindSubmit, submit(4, manyDeletes(20_000)))
	o.send(wire.KindSubmit, submit(5, manyDeletes(20_000)))
	if f := o.refusal(o.replies[1]); f.Reason != txn.ReasonOverloaded || f.ID.Seq != 5 {
		t.Errorf("two at once: %+v", f)
	}
}

func TestLargeValidationsAreRefusedUnread(t *testing.T) {
	o := newOne(t)
	o.SetMemory(4<<20, "n2")
	body := enc(&txn.ValidateRequest{Nonce: 1 << 60, Work: txn.Work{Reads: []txn.Read{{Key: make([]byte, 2<<20)}}}})
	for _, want := range []txn.Reason{txn.ReasonOutOfMemory, txn.ReasonNotLeader} {
		o.replies = nil
		o.send(wire.KindValidate, body[:len(body)-100]) // a decoder would find it malformed
		if f := o.refusal(o.replies[0]); f.Reason != want || f.Nonce != 1<<60 {
			t.Errorf("%+v", f)
		}
		o.role = following
	}
}

func TestSmallWorkBehindLargeWork(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindPrepare, prepare(1, manyDeletes(20_000))), txn.StatusYes, "prepare")
	locked, free := writes("k"), writes("FREE")
	if !o.state.BlockedByOwn(tid(2), &locked) || o.state.BlockedByOwn(tid(2), &free) {
		t.Error("the locks of the large transaction are misjudged")
	}
	o.want(o.status(wire.KindCommit, commit(1)), txn.StatusCommitted, "commit")
	o.send(wire.KindSubmit, submit(2, manyDeletes(20_000)))
	o.send(wire.KindSubmit, submit(3, free))
	last := o.unapplied.proposed() - 1
	o.Leader.early = true
	if o.obstacle(o.unapplied.at(last), last, Terms{Incarnations: make([]wire.Incarnation, 3)}) != &o.traffic.EarlyBusy {
		t.Error("the large transaction is searched for an early reply")
	}
}
