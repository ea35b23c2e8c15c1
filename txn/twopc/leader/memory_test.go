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
	for name, body := range map[string][]byte{"submit": submit(4, writes("a")), "submit that deletes, too": submit(4, join(deletes("k"), writes("a")))} {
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
