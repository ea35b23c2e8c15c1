package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/twopc"
)

// inquiryAfter prepares a transaction, calls each every 50 ms, and returns when the leader first
// asks the other participant.
func inquiryAfter(t *testing.T, each func(*one)) wire.Duration {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	const step = 50 * wire.Millisecond
	for passed := step; passed < wire.Second*20; passed += step {
		if len(o.pass(step)) > 0 {
			return passed
		}
		each(o)
	}
	return 0
}

func misjudgedSilence(t *testing.T) string {
	const ms = wire.Millisecond
	seq := uint64(10)
	for _, c := range []struct {
		name        string
		each        func(*one)
		least, most wire.Duration
	}{
		{"it sends nothing", func(*one) {}, 250 * ms, 250 * ms},
		{"the machines are busy", func(o *one) { o.SetStrain(500 * ms) }, 750 * ms, 750 * ms},
		{"it commits other transactions", func(o *one) {
			seq++
			o.status(wire.KindSubmit, submitHere(seq, writes("other")))
		}, 4000 * ms, 4250 * ms},
		{"it asks about the transaction", func(o *one) { o.status(wire.KindResolve, resolveHere(2)) }, 4000 * ms, 4250 * ms},
		{"it cannot decide", func(o *one) {
			o.Request(o.now, peer, wire.KindResolve, enc(&twopc.Resolve{ID: tid(2), Session: opened, Undecidable: true}))
		}, 100 * ms, 100 * ms},
		{"another client asks about it", func(o *one) {
			o.Request(o.now, peer, wire.KindResolve, resolveHere(2))
			o.takeReady()
		}, 250 * ms, 250 * ms},
		{"it is heard, and requests wait for its locks", func(o *one) {
			seq++
			o.send(wire.KindSubmit, submitHere(seq, writes("k")))
		}, 1000 * ms, 1250 * ms},
		{"it is heard, and validations fail for its locks", func(o *one) {
			o.status(wire.KindResolve, resolveHere(2))
			q := &validation{txn.ValidateRequest{Work: txn.Work{Reads: []txn.Read{{Key: []byte("k")}}}}}
			q.answer(o.Leader, o.newRead(readID{from: wire.Caller{Addr: peer}, kind: wire.KindValidate}, q), nil)
			o.takeReady()
		}, 1000 * ms, 1250 * ms},
	} {
		if got := inquiryAfter(t, c.each); got < c.least || got > c.most {
			return fmt.Sprintf("%s: the inquiry began after %d ms, want %d to %d", c.name, got/ms, c.least/ms, c.most/ms)
		}
	}
	return ""
}

func TestWhenACoordinatorCountsAsSilent(t *testing.T) {
	if wrong := misjudgedSilence(t); wrong != "" {
		t.Error(wrong)
	}
}

// owesForNothing lets transaction recovery settle a transaction for which nobody has waited.
func owesForNothing(t *testing.T) string {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	o.pass(times.DefaultRecoverAfter)
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes})
	o.flush()
	if status := o.record(2).Status; status != txn.StatusCommitted || o.recovery.Debt(o.now, alice) > 0 {
		return fmt.Sprintf("%v, and the host owes %d ns", status, o.recovery.Debt(o.now, alice))
	}
	return ""
}

func TestLocksThatDelayNobodyAreNoDebt(t *testing.T) {
	if wrong := owesForNothing(t); wrong != "" {
		t.Error(wrong)
	}
}

// A client that crashes owes no more because the shard is busy.
func TestStrainIsNoDebt(t *testing.T) {
	const strain = 900 * wire.Millisecond
	o := newPeer(t)
	o.SetStrain(strain)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	o.recovery.Contended(o.now)
	for passed := wire.Duration(0); passed < times.DefaultRecoverAfter+strain; passed += 50 * wire.Millisecond {
		o.pass(50 * wire.Millisecond)
	}
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes})
	o.flush()
	owed := o.recovery.Debt(o.now, alice)
	if owed == 0 || owed > times.DefaultRecoverAfter+times.PromptRecovery {
		t.Errorf("the host owes %d ms", owed/wire.Millisecond)
	}
}

func TestCoordinatorsAreForgotten(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	o.pass(wire.Second)
	if _, recorded := o.recovery.LastHeard(tid(2)); recorded {
		t.Error("the coordinator is recorded, and no transaction is supervised")
	}
}
