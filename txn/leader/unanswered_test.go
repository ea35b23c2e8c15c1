package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

func TestALeaderNamesTheShardsThatDoNotAnswer(t *testing.T) {
	if wrong := wrongUnanswered(t); wrong != "" {
		t.Error(wrong)
	}
}

func wrongUnanswered(t *testing.T) string {
	o := newPeer(t)
	o.log(participant.Encode(wire.KindPrepare, among(1, writes("a"), 5, 6)))
	o.pass(times.DoubtTime - wire.Second)
	early := o.Stats().Unanswered
	o.found(5, twopc.InquiryReply{ID: tid(1), Status: txn.StatusYes})
	o.pass(times.DoubtTime)
	late := o.Stats().Unanswered
	o.Follow(4)
	if got := fmt.Sprintf("[%s] [%s] [%s]", early, late, o.Stats().Unanswered); got != "[] [shard 6] []" {
		return "early, late and as a follower: " + got
	}
	return ""
}
