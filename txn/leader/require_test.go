package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/twopc"
)

// reusesLostVote gives up a transaction whose other vote is lost. It reports whether the next write
// can get the timestamp of that vote, which was a little later than the own one.
func reusesLostVote(t *testing.T) bool {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	vote := o.record(2).Time
	o.pass(times.DefaultRecoverAfter)
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusLost})
	o.freezes()
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusLost})
	o.flush()
	o.want(o.record(2).Status, txn.StatusAborted, "afterwards")
	return o.s.Clock() < vote+times.LostSpan
}

func TestTheVersionOfAGivenUpTransactionIsNotUsedAgain(t *testing.T) {
	if reusesLostVote(t) {
		t.Error("the clock has not passed the lost vote")
	}
}
