package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// A leader proposes the level that all members know, once, and only if the shard is not there yet.
func TestTheLeaderRaisesTheLevel(t *testing.T) {
	o := newShard(t, Config{})
	turn := func(when string, common wire.Level, want int) {
		t.Helper()
		o.pending = nil
		o.SetLevel(common)
		o.Tick(o.now.Add(wire.Millisecond))
		o.takeReady()
		if len(o.pending) != want || want > 0 && o.pending[0][0] != byte(wire.KindLevel) {
			t.Errorf("%s: proposed %q", when, o.pending)
		}
	}
	turn("a follower", 7, 0)
	o.Lead(0, 3)
	turn("not all members are known", 0, 0)
	turn("all know the present level", feature.First, 0)
	turn("all know a new one", 7, 1)
	turn("it is proposed already", 7, 0)
	o.log(participant.Encode(wire.KindLevel, enc(&twopc.Level{To: 7})))
	turn("it is reached", 7, 0)
	if o.s.Level() != 7 {
		t.Errorf("level %d", o.s.Level())
	}
}

// Older replicas would take an operation for a plain write. So it must not be logged before all
// know it, even if a client sends one.
func TestOperationsAreRefusedBelowTheirLevel(t *testing.T) {
	o := newOne(t)
	add := txn.Work{Writes: []txn.Write{{Key: []byte("n"), Op: txn.OpAdd, Value: txn.Number(1)}}}
	if why := o.refusal(o.do(wire.KindSubmit, submit(1, add))); why.Reason != txn.ReasonMalformed || o.record(1) != nil {
		t.Errorf("%+v", why)
	}
	o.log(participant.Encode(wire.KindLevel, enc(&twopc.Level{To: feature.Operations})))
	o.want(o.status(wire.KindSubmit, submit(1, add)), txn.StatusCommitted, "at its level")
}
