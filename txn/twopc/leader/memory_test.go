package leader

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// Old versions give way long before their retention ends.
func TestADeleteMakesRoom(t *testing.T) {
	for _, free := range []int64{0, 3 << 20} {
		o := newOne(t)
		o.raiseTo(twopc.LargeLevel)
		o.want(o.status(wire.KindSubmit, submit(1, large("k"))), txn.StatusCommitted, "put")
		o.SetMemory(o.s.Memory()+free, "n2")
		o.want(o.status(wire.KindSubmit, submit(2, deletes("k"))), txn.StatusCommitted, "delete")
		if free > 0 {
			if _, some := o.excessGarbage(); some {
				t.Error("old versions go although there is room")
			}
			o.send(wire.KindSubmit, submit(3, join(join(large("a"), large("b")), large("c"))))
		}
		if _, some := o.excessGarbage(); !some {
			t.Errorf("with %d bytes free, the deleted value stays", free)
		}
	}
}

// At the memory limit only new values are refused. Deletes, outcomes and new sessions are accepted.
func TestOnlyValuesNeedMemory(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindPrepare, prepare(1, writes("p"))), txn.StatusYes, "prepare")
	o.want(o.status(wire.KindPrepare, prepare(2, writes("q"))), txn.StatusYes, "prepare")
	o.want(o.status(wire.KindSubmit, submit(3, large("k"))), txn.StatusCommitted, "put")
	o.SetMemory(o.s.Memory(), "n2")
	for name, body := range map[string][]byte{"submit": submit(4, writes("a")), "submit that deletes nothing": submit(4, join(deletes("absent"), writes("a")))} {
		o.replies = nil
		o.send(wire.KindSubmit, body)
		if f := o.refusal(o.replies[0]); f.Reason != txn.ReasonOutOfMemory || !strings.Contains(f.Detail, "n2") {
			t.Errorf("%s: %+v", name, f)
		}
	}
	o.replies = nil
	o.send(wire.KindPrepare, prepare(4, writes("a")))
	if f := o.refusal(o.replies[0]); f.Reason != txn.ReasonOutOfMemory {
		t.Errorf("prepare: %+v", f)
	}
	o.want(o.status(wire.KindCommit, commit(1)), txn.StatusCommitted, "a commit")
	o.want(o.status(wire.KindResolve, enc(&twopc.Resolve{ID: txn.ID{Client: me, Seq: 9}, Session: 1})), txn.StatusRefused, "a resolve")
	o.want(o.status(wire.KindPrepare, prepare(5, deletes("x"))), txn.StatusYes, "a prepare that deletes")
	o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: me + 1, First: 1}))
	if o.Stats().Sessions != 2 {
		t.Error("no session is opened")
	}
	o.want(o.status(wire.KindSubmit, submit(6, deletes("k"))), txn.StatusCommitted, "a delete")
	before := o.s.Memory()
	o.log(participant.Encode(wire.KindCollect, enc(&twopc.Collect{Below: 1 << 62})))
	if o.s.Memory() > before-txn.BasicValueBytes {
		t.Errorf("%d bytes after the delete, %d before", o.s.Memory(), before)
	}
	o.want(o.status(wire.KindSubmit, submit(7, writes("a"))), txn.StatusCommitted, "there is room again")
}

func TestAFullShardTakesWhatAddsNothing(t *testing.T) {
	only := func(w txn.Write) txn.Work { return txn.Work{Writes: []txn.Write{w}} }
	reserve := deletes("\x00r\x00\x01t")
	for name, c := range map[string]struct {
		work  txn.Work
		taken bool
	}{
		"a value of the same size": {large("k"), true},
		"a move to another key":    {join(deletes("k"), large("l")), true},
		"a longer number":          {only(txn.Write{Key: []byte("n"), Value: []byte("1000")}), true},
		"a longer value":           {large("n"), false},
		"an append":                {only(txn.Write{Key: []byte("k"), Value: []byte("v"), Op: txn.OpAppend}), false},
		"more than it deletes":     {join(large("l"), deletes("n")), false},
		"within the reserve":       {join(reserve, large("l")), true},
		"beyond the reserve":       {join(reserve, large("l"), large("m")), false},
		"outdated reads":           {join(txn.Work{Reads: []txn.Read{{Key: []byte("n")}}}, large("l")), true},
	} {
		o := newOne(t)
		o.want(o.status(wire.KindSubmit, submit(1, join(large("k"), writes("n")))), txn.StatusCommitted, "put")
		o.SetMemory(o.s.Memory(), "n2")
		if why := o.outOfMemory(&c.work, 100); (why == nil) != c.taken || why != nil && why.Reason != txn.ReasonOutOfMemory {
			t.Errorf("%s: %+v", name, why)
		}
	}
}

func TestAFullShardTakesFewWritesAtOnce(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindSubmit, submit(1, large("k"))), txn.StatusCommitted, "put")
	o.SetMemory(1, "n2")
	o.send(wire.KindSubmit, submit(2, large("k")))
	o.send(wire.KindSubmit, submit(3, large("k")))
	o.send(wire.KindSubmit, submit(4, large("k")))
	o.wantOverload("the memory is full")
}
