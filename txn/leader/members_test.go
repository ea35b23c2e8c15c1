package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
)

// A client that keeps its first members may never find the leader. Its error says what to do.
func TestFollowersSayThatTheMembersHaveChanged(t *testing.T) {
	for epoch, want := range map[wire.Epoch]string{0: "", wire.Generation(3).Epoch(): "", 1: txn.MembersChanged} {
		o := newPeer(t)
		o.Follow(epoch.First() + 1)
		if r := o.refusal(o.do(wire.KindResolve, resolveHere(1))); r.Reason != txn.ReasonNotLeader || r.Detail != want {
			t.Errorf("epoch %d: %+v", epoch, r)
		}
	}
}

// The other participant grows from one member to five while it is asked, and the last one leads.
func TestAnInquiryFindsTheLeaderOfOtherMembers(t *testing.T) {
	o, members := newPeer(t), 1
	o.cfg.Replicas = func(wire.ShardID) int { return members }
	o.Lead(o.now, 6)
	o.want(o.status(wire.KindPrepare, among(1, txn.Work{Writes: []txn.Write{{Key: []byte("k")}}}, 1)), txn.StatusYes, "the vote")
	if asked := o.pass(times.DefaultRecoverAfter); len(asked) != 1 {
		t.Fatalf("asked %v", asked)
	}
	members = 5
	view := wire.Epoch(1).First() + 3 // 2^32 is 1 modulo 5
	o.found(1, twopc.InquiryReply{ID: tid(1), Reason: txn.ReasonNotLeader, View: view})
	for range 20 {
		for _, m := range o.pass(wire.Second) {
			if m.To == (route.Target{Shard: 1, Replica: 4}) {
				return
			}
		}
	}
	t.Error("the leader is never asked")
}
