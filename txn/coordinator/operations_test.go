package coordinator

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

func addWork(keys ...string) (w txn.Work) {
	for _, k := range keys {
		w.Writes = append(w.Writes, txn.Write{Key: []byte(k), Op: txn.OpAdd, Value: txn.Number(1)})
	}
	return w
}

// The caller gets all sums. If transaction recovery has committed the transaction before a vote
// arrived, they come with the answers to the Commit.
func TestSums(t *testing.T) {
	for _, recovered := range []bool{false, true} {
		c, keys := early(t)
		c.Commit(0, 1, Commit{Work: addWork(keys...)})
		reply := func(g wire.ShardID, status txn.Status) {
			c.Step(0, Target{Shard: g}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 4}, Status: status, Sums: []int64{10 + int64(g)}}))
		}
		if recovered {
			reply(1, txn.StatusCommitted)
			if r := c.Ready(); len(r.Done) != 0 {
				t.Errorf("it is reported with the sums %v", r.Done[0].Sums)
			}
			reply(0, txn.StatusCommitted)
		} else {
			reply(1, txn.StatusYes)
			reply(0, txn.StatusYes)
		}
		if done := wantDone(t, c, 1, ResultCommitted); !slices.Equal(done.Sums, []int64{10, 11}) {
			t.Errorf("recovered %v: the sums are %v", recovered, done.Sums)
		}
	}
}

// An operation that fails is no conflict: to retry it does not help.
func TestFailedOperation(t *testing.T) {
	c, keys := early(t)
	c.Commit(0, 1, Commit{Work: addWork(keys[0])})
	c.Step(0, Target{}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 4}, Status: txn.StatusNo, Key: []byte(keys[0]), Failure: txn.FailureNumber}))
	if done := wantDone(t, c, 1, ResultFailed); done.Failure != txn.FailureNumber || string(done.Key) != keys[0] {
		t.Errorf("%+v", done)
	}
}
