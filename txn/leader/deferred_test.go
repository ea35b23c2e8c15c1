package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
)

// withDeferredCommit returns a leader that has got the Commit of transaction 2, which writes k.
func withDeferredCommit(t *testing.T) *one {
	t.Helper()
	o := newShard(t, Config{DeferCommits: true})
	o.Lead(0, 3)
	o.want(o.status(wire.KindPrepare, prepare(2, writes("k"))), txn.StatusYes, "the vote")
	o.send(wire.KindCommit, commit(2))
	return o
}

// deferralEnds are the events that end a deferral, with the number of commands that are proposed
// then.
var deferralEnds = map[string]struct {
	event    func(*one)
	proposed int
}{
	"another command": {func(o *one) { o.send(wire.KindSubmit, submit(3, writes("other"))) }, 2},
	"a writer waits":  {func(o *one) { o.send(wire.KindSubmit, submit(3, writes("k"))) }, 2},
	"a reader waits":  {func(o *one) { o.termsOf("k", txn.ReadRequest{}) }, 1},
	"the deadline": {func(o *one) {
		if at, _ := o.NextDeadline(); at == o.now.Add(times.MaxCommitDeferral) {
			o.Tick(at)
			o.takeReady()
		}
	}, 1},
}

// endsDeferral reports whether a Commit waits until an event, and no longer.
func endsDeferral(t *testing.T, event string) bool {
	t.Helper()
	o := withDeferredCommit(t)
	waited := len(o.pending) == 0
	deferralEnds[event].event(o)
	proposed := len(o.pending)
	o.flush()
	return waited && proposed == deferralEnds[event].proposed && o.record(2).Status == txn.StatusCommitted
}

func TestCommitIsDeferredUntilAnEvent(t *testing.T) {
	for event := range deferralEnds {
		if !endsDeferral(t, event) {
			t.Errorf("%s: the Commit was proposed before that, or not then", event)
		}
	}
}

func TestCopyOfADeferredCommitIsProposedOnce(t *testing.T) {
	o := withDeferredCommit(t)
	o.send(wire.KindCommit, commit(2))
	o.send(wire.KindSubmit, submit(3, writes("other")))
	o.wantPending(3, 2)
}

// sendsDeferredCommitOn reports whether the client of a deferred Commit learns of the next leader.
func sendsDeferredCommitOn(t *testing.T) bool {
	t.Helper()
	o := withDeferredCommit(t)
	o.replies = nil
	o.Follow(4)
	o.takeReady()
	return len(o.pending) == 0 && len(o.replies) == 1 && o.refusal(o.replies[0]).Reason == txn.ReasonNotLeader
}

func TestDeferredCommitIsRefusedWhenTheTermEnds(t *testing.T) {
	if !sendsDeferredCommitOn(t) {
		t.Error("the client was not sent to the next leader")
	}
}
