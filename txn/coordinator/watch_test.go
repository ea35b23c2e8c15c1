package coordinator

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/watch"
)

// An early reply has no time.
func TestStampedCommitIsNotDecidedOnFastPath(t *testing.T) {
	c, keys := early(t)
	c.Commit(0, 1, Commit{Work: putWork(keys...), Stamped: true})
	if r := c.Ready(); !slices.Equal(sentKinds(&r), []wire.Kind{wire.KindPrepare, wire.KindPrepare}) {
		t.Errorf("sent %v", sentKinds(&r))
	}
}

// A leader that has no changes is not suspected, and Commits do not wait for a watch.
func TestWaitingWatchDisturbsNothing(t *testing.T) {
	c, keys := early(t)
	c.Watch(0, 1, []watch.Request{{ID: 0}, {ID: 1}})
	if due, _ := c.NextDeadline(); due <= wire.Time(txn.WatchWait) {
		t.Errorf("the requests are repeated at %d", due)
	}
	c.Commit(0, 2, Commit{Work: putWork(keys...), Stamped: true})
	c.Ready()
	answerAll(c, 4, txn.StatusYes)
	if r := c.Ready(); !slices.Equal(sentKinds(&r), []wire.Kind{wire.KindCommit, wire.KindCommit}) {
		t.Errorf("sent %v", sentKinds(&r))
	}
	c.Step(0, Target{Shard: 1}, wire.KindWatchReply, enc(&txn.WatchReply{Nonce: c.nonce, Changes: make([]txn.Change, 1)}))
	if wantDone(t, c, 1, ResultValues); c.watching != 0 || len(c.requests) != 0 {
		t.Errorf("%d watches and %d requests are left", c.watching, len(c.requests))
	}
}
