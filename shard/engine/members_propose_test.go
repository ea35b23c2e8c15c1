package engine_test

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// proposalLetter returns a proposal of client 2, which a follower would record.
func proposalLetter() letter {
	const later = 1 << 40 // a session that is not known yet
	p := new(shard).proposal(later)
	header := wire.Header{Kind: wire.KindPropose, Sender: wire.ClientSender}
	return letter{frame: wire.Frame{Header: header, Body: p.Append(nil)}}
}

// The leader a stays a member, and follows b after the pause. If it recorded the proposal, its
// client would wait for a leader that has never seen it.
func TestProposalHeldInAPauseIsRefused(t *testing.T) {
	c := newCluster(t, async, "abc")
	a := c.node("a")
	c.metadata.Leader = "b"
	c.await("a pauses", func() bool { return a.state().Role.Pausing })
	a.inbox = append(a.inbox, proposalLetter())
	var refusal txn.Refusal
	refuses := func(r answer) bool {
		return r.kind == wire.KindRefusal && txn.RefusalBody.Decode(r.body, &refusal) == nil && refusal.ID.Client == 2
	}
	c.await("the proposal is answered", func() bool {
		if a.engine.Traffic().Recorded > 0 {
			t.Fatal("a has recorded the proposal")
		}
		return slices.ContainsFunc(c.client.inbox, refuses)
	})
	if a.state().Role.Pausing || refusal.Reason != txn.ReasonNotLeader || refusal.View != c.node("b").state().Promised {
		t.Errorf("the refusal %+v does not name the next leader:\n%v", refusal, c)
	}
}

// A client would count the answer for the member that had b's new number before. The Ready with the
// fence normally takes the answer along, so the test takes that one from the core.
func TestNotedIsDroppedOnEnteringAConfiguration(t *testing.T) {
	c := newCluster(t, inMemory, "abc")
	b := c.node("b")
	c.plan("adb")
	c.await("a has entered", c.node("a").entered)
	for _, l := range append([]letter{proposalLetter()}, b.inbox...) {
		b.engine.Step(c.instant(), clientAddr, l.from, l.frame)
	}
	if b.engine.Traffic().Recorded != 1 || !b.engine.Core().Ready().Fence {
		t.Fatalf("b has not recorded the proposal, or is not about to enter:\n%v", c)
	}
	b.engine.Drained(c.instant(), 0)
	r := b.engine.Ready(c.instant())
	if r.Members == nil || r.Members.Self != 2 {
		t.Fatalf("b has not got its new number:\n%v", c)
	}
	for _, reply := range append(slices.Clone(r.Replies), b.engine.Ready(c.instant()).Replies...) {
		t.Errorf("b sends a %v under its new number", reply.Kind)
	}
}
