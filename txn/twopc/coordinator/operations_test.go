package coordinator

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

func addWork(keys ...string) (w txn.Work) {
	for _, k := range keys {
		w.Writes = append(w.Writes, txn.Write{Key: []byte(k), Op: txn.OpAdd, Value: txn.Number(1)})
	}
	return w
}

// Older shards would take an operation for a plain write. So the coordinator sends none before a
// shard has reported the level.
func TestOperationsAreSentOnlyToShardsThatKnowThem(t *testing.T) {
	c, keys := early(t)
	c.Commit(0, 1, addWork(keys...))
	if r := c.Ready(); len(r.Send) != 0 || len(r.Done) != 1 || r.Done[0].Result != ResultUnsupported {
		t.Fatalf("%+v", r)
	}
	c.Commit(0, 2, putWork(keys...))
	for g := range wire.GroupID(2) {
		c.Step(0, Target{Group: g}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 4}, Status: txn.StatusYes, Level: feature.Operations}))
	}
	c.Ready()
	c.Commit(0, 3, addWork(keys...))
	if r := c.Ready(); !slices.Equal(sentKinds(&r), []wire.Kind{wire.KindPrepare, wire.KindPrepare}) {
		t.Errorf("it sends %v", sentKinds(&r))
	}
}

func TestEachOperationWaitsForItsLevel(t *testing.T) {
	for op := txn.OpSet + 1; op != 0; op++ {
		for _, level := range []wire.Level{op.Level() - 1, op.Level()} {
			c, keys := early(t)
			c.groups[0].level = level
			c.Commit(0, 1, txn.Work{Writes: []txn.Write{{Key: []byte(keys[0]), Op: op}}})
			r := c.Ready()
			refused := len(r.Send) == 0 && len(r.Done) == 1 && r.Done[0].Result == ResultUnsupported
			if refused != (level < op.Level()) {
				t.Errorf("operation %d at level %d: %+v", op, level, r)
			}
		}
	}
}

// The caller gets all sums. If transaction recovery has committed the transaction before a vote
// arrived, they come with the answers to the Commit.
func TestSums(t *testing.T) {
	for _, recovered := range []bool{false, true} {
		c, keys := early(t)
		for _, g := range c.groups {
			g.level = feature.Operations
		}
		c.Commit(0, 1, addWork(keys...))
		reply := func(g wire.GroupID, status txn.Status) {
			c.Step(0, Target{Group: g}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 4}, Status: status, Sums: []int64{10 + int64(g)}}))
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

// An operation that fails is no conflict: to repeat it does not help.
func TestFailedOperation(t *testing.T) {
	c, keys := early(t)
	c.groups[0].level = feature.Operations
	c.Commit(0, 1, addWork(keys[0]))
	c.Step(0, Target{}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 4}, Status: txn.StatusNo, Key: []byte(keys[0]), Failure: txn.FailureNumber}))
	if done := wantDone(t, c, 1, ResultFailed); done.Failure != txn.FailureNumber || string(done.Key) != keys[0] {
		t.Errorf("%+v", done)
	}
}
