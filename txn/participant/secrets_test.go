package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Whoever has the client key and has read a transaction's Prepare cannot end it. Otherwise half of
// a transfer could be made.
func TestAStrangerCannotEndATransaction(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindPrepare, prepare(1, writes("k"))), txn.StatusYes, "prepare")
	oppositeAbort := enc(&twopc.Abort{ID: tid(1), Because: 5})
	for _, f := range []struct {
		name string
		kind wire.Kind
		body []byte
	}{
		{"a commit without a secret", wire.KindCommit, enc(&twopc.Commit{ID: tid(1)})},
		{"a commit with the hash for a secret", wire.KindCommit, enc(&twopc.Commit{ID: tid(1), Secret: twopc.Secret(hashes.Commit)})},
		{"a commit with the abort secret", wire.KindCommit, enc(&twopc.Commit{ID: tid(1), Secret: ours.abort})},
		{"an abort without a secret", wire.KindAbort, oppositeAbort},
		{"an abort with the hash for a secret", wire.KindAbort, enc(&twopc.Abort{ID: tid(1), Because: 5, Secret: twopc.Secret(hashes.Abort)})},
		{"an abort with the commit secret", wire.KindAbort, enc(&twopc.Abort{ID: tid(1), Because: 5, Secret: ours.commit})},
	} {
		o.wantObjection(o.do(f.kind, f.body), f.name)
		o.wantPrepared(1)
	}
	o.want(o.status(wire.KindCommit, commit(1)), txn.StatusCommitted, "the coordinator's commit")
	o.want(o.status(wire.KindAbort, oppositeAbort), txn.StatusCommitted, "a forged abort afterwards")
	if !o.has("k") || o.alarms != 0 {
		t.Errorf("written %v, alarms %d", o.has("k"), o.alarms)
	}
	o.status(wire.KindAbort, abort(1))
	if o.alarms != 1 {
		t.Error("a coordinator that contradicts itself raises no alarm")
	}
}

func TestAStrangersAbortAnswersNothing(t *testing.T) { strangersAbortAnswersNothing(t) }

// The refusal that a stranger has asked for is not final. A deposed leader that still has it must
// not tell the coordinator an outcome, because the transaction may have committed since.
func strangersAbortAnswersNothing(t failer) {
	o := newOne(t)
	o.status(wire.KindAbort, enc(&twopc.Abort{ID: tid(1), Because: 5, Secret: twopc.Secret{9}}))
	for _, b := range [][]byte{Encode(wire.KindCommit, commit(1)), Encode(wire.KindAbort, abort(1))} {
		d := o.NewDecoder()
		c, _ := d.Decode(b)
		if r, ok := o.Known(c); ok {
			t.Errorf("%v is answered without the log: %v", wire.Kind(b[0]), r.Status)
		}
	}
	o.want(o.status(wire.KindCommit, commit(1)), txn.StatusRefused, "a commit in the log")
	o.want(o.status(wire.KindAbort, abort(1)), txn.StatusAborted, "an abort in the log")
}

// An abort that arrives before the prepare stops the transaction whose coordinator sent it, and no
// other.
func TestAStrangersAbortStopsNothing(t *testing.T) {
	forged := enc(&twopc.Abort{ID: tid(1), Because: 5, Secret: twopc.Secret{9}})
	for name, c := range map[string]struct {
		first func(*one)
		want  txn.Status
	}{
		"forged":                       {func(o *one) { o.status(wire.KindAbort, forged) }, txn.StatusYes},
		"forged twice":                 {func(o *one) { o.status(wire.KindAbort, forged); o.status(wire.KindAbort, forged) }, txn.StatusYes},
		"the coordinator's":            {func(o *one) { o.status(wire.KindAbort, abort(1)) }, txn.StatusRefused},
		"forged, and somebody asks":    {func(o *one) { o.status(wire.KindAbort, forged); o.status(wire.KindResolve, resolve(1)) }, txn.StatusRefused},
		"forged, and a copy is loaded": {func(o *one) { o.status(wire.KindAbort, forged); o.State = o.restored() }, txn.StatusYes},
	} {
		o := newOne(t)
		c.first(o)
		o.want(o.status(wire.KindPrepare, prepare(1, writes("k"))), c.want, name)
		if o.records != 1 {
			t.Errorf("%s: %d records", name, o.records)
		}
		o.checkSums()
	}
	o := newOne(t)
	o.status(wire.KindAbort, forged)
	o.want(o.status(wire.KindSubmit, submit(1, writes("k"))), txn.StatusCommitted, "a submit after a forged abort")
}

// Questions about transactions that never existed leave a bounded number of refusals.
func TestRefusalsAreBounded(t *testing.T) {
	o := newOne(t)
	for seq := uint64(1); seq <= 2*maxRefusing; seq++ {
		o.log(Encode(wire.KindResolve, resolve(seq)))
	}
	if o.records > maxRefusing {
		t.Errorf("%d records", o.records)
	}
	o.want(o.status(wire.KindPrepare, prepare(3, writes("k"))), txn.StatusExpired, "what was refused")
	o.checkSums()
}
