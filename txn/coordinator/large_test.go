package coordinator

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

func TestSmallPreparesFollowLargeOnes(t *testing.T) {
	for want, event := range map[wire.Kind]func(*Coordinator){
		wire.KindPrepare: func(c *Coordinator) { voteOf(c, 1, false) },
		wire.KindAbort: func(c *Coordinator) {
			c.Step(0, Target{Shard: 1}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 4}, Status: txn.StatusNo}))
		},
	} {
		c, keys := early(t)
		c.cfg.MaxBody = txn.MaxCommandBytes
		work := putWork(keys...)
		work.Writes[1].Value = make([]byte, largeBody)
		c.Commit(0, 1, Commit{Work: work})
		if sent := c.Ready().Send; len(sent) != 1 || sent[0].To.Shard != 1 {
			t.Fatalf("%d requests are sent first, want only the large one", len(sent))
		}
		event(c)
		if r := c.Ready(); !slices.Equal(sentKinds(&r), []wire.Kind{want}) || r.Send[0].To.Shard != 0 {
			t.Errorf("sent %v, want a %v to the small participant", sentKinds(&r), want)
		}
	}
}
