package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// voteOf lets a shard vote yes on transaction 4.
func voteOf(c *Coordinator, g wire.ShardID, awaited bool) {
	c.Step(0, Target{Shard: g}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 4}, Status: txn.StatusYes, Awaited: awaited}))
}

// wronglyDelayed commits a transaction over two shards while another caller waits. It returns an
// event after which the wrong requests are sent, or "".
func wronglyDelayed(t *testing.T) string {
	const commit, otherCaller = wire.KindCommit, 9
	var c *Coordinator
	var keys []string
	read := func(token uint64, key string) { c.Read(0, token, txn.KeyRead{Keys: [][]byte{[]byte(key)}}) }
	for _, tc := range []struct {
		event   string
		awaited bool // says the first vote
		do      func()
		want    []wire.Kind
	}{
		{"nothing", false, func() { c.Tick(wire.Time(times.MaxCommitDelay - 1)) }, nil},
		{"the deadline", false, func() { due, _ := c.NextDeadline(); c.Tick(due) }, []wire.Kind{commit, commit}},
		{"a later write", false, func() { c.Commit(0, 2, Commit{Work: putWork(keys[0])}) }, []wire.Kind{commit, wire.KindSubmit}},
		{"a read of another key", false, func() { read(2, "other") }, []wire.Kind{wire.KindRead}},
		{"a read of a written key", false, func() { read(2, keys[1]) }, []wire.Kind{commit, wire.KindRead}},
		{"a request that has waited before", true, func() {}, []wire.Kind{wire.KindRead, commit}},
		{"a request that begins to wait", false, func() { voteOf(c, 1, true) }, []wire.Kind{commit}},
		{"the end of the last call", false, func() { c.Cancel(0, otherCaller) }, []wire.Kind{commit, commit}},
		{"transaction recovery", false, func() { answerAll(c, 4, txn.StatusCommitted); c.Tick(wire.Time(times.MaxCommitDelay)) }, nil},
	} {
		c, keys = early(t)
		c.shards[0].repliesEarly = false
		read(otherCaller, "other")
		c.Commit(0, 1, Commit{Work: putWork(keys...)})
		c.Ready()
		voteOf(c, 0, tc.awaited)
		voteOf(c, 1, false)
		if c.lowWaterMark() != 4 {
			return "the low-water mark has passed a transaction whose Commits are delayed"
		}
		tc.do()
		if r := c.Ready(); r.Done[0].Result != ResultCommitted || !slices.Equal(sentKinds(&r), tc.want) {
			return fmt.Sprintf("after %s: %v, sent %v, want %v", tc.event, r.Done[0].Result, sentKinds(&r), tc.want)
		}
	}
	return ""
}

func TestCommitsTravelWithLaterRequests(t *testing.T) {
	if wrong := wronglyDelayed(t); wrong != "" {
		t.Error(wrong)
	}
}

// A leader repeats a vote by itself. That does not show that it has reached the Commit, so the
// requests before the Commit are not lost.
func TestARepeatedVoteAnswersNoRequest(t *testing.T) {
	const queued = 50
	c, keys := early(t)
	c.shards[0].repliesEarly, c.shards[1].repliesEarly = false, false
	c.Commit(0, 1, Commit{Work: putWork(keys...)})
	for i := range uint64(queued) {
		c.Commit(0, 2+i, Commit{Work: putWork(keys[0])})
	}
	voteOf(c, 0, true)
	voteOf(c, 1, true)
	c.Ready()
	c.Step(1, Target{}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 4}, Status: txn.StatusYes, Awaited: true}))
	due, _ := c.NextDeadline()
	c.Tick(2 * due)
	if r := c.Ready(); len(r.Send) == 0 || len(r.Send) > queued/2 {
		t.Errorf("%d requests were repeated, want only a few", len(r.Send))
	}
}

func TestLocksAreNotHeldWhileAParticipantIsOverloaded(t *testing.T) {
	c, keys := early(t)
	c.shards[0].repliesEarly = false
	c.Commit(0, 1, Commit{Work: putWork(keys...)})
	voteOf(c, 0, false)
	c.Ready()
	id, late := txn.ID{Client: 0xc, Seq: 4}, wire.Time(times.MaxOverloadedWait)
	refusal := enc(&txn.Refusal{Kind: wire.KindPrepare, ID: id, Reason: txn.ReasonOverloaded})
	c.Step(late-1, Target{Shard: 1}, wire.KindRefusal, refusal)
	if r := c.Ready(); len(r.Send) > 0 {
		t.Fatalf("after a short overload: sent %v", sentKinds(&r))
	}
	c.Step(late, Target{Shard: 1}, wire.KindRefusal, refusal)
	if r := c.Ready(); len(r.Done) > 0 || !slices.Equal(sentKinds(&r), []wire.Kind{wire.KindResolve}) {
		t.Fatalf("a refusal is no vote, so the log must be asked: sent %v, done %v", sentKinds(&r), r.Done)
	}
	c.Step(late, Target{Shard: 1}, wire.KindTxnReply, enc(&txn.TxnReply{ID: id, Status: txn.StatusRefused}))
	if r := c.Ready(); r.Done[0].Result != ResultConflict || !slices.Equal(sentKinds(&r), []wire.Kind{wire.KindAbort}) {
		t.Errorf("sent %v, done %v", sentKinds(&r), r.Done)
	}
}

// The next copy for the overloaded participant may be due only after transaction recovery.
func TestALateVoteDoesNotWaitForAnOverloadedParticipant(t *testing.T) {
	c, keys := early(t)
	c.Commit(0, 1, Commit{Work: putWork(keys...)})
	c.Ready()
	id := txn.ID{Client: 0xc, Seq: 4}
	c.Step(0, Target{Shard: 1}, wire.KindRefusal, enc(&txn.Refusal{Kind: wire.KindPrepare, ID: id, Reason: txn.ReasonOverloaded}))
	c.Step(wire.Time(times.MaxOverloadedWait), Target{}, wire.KindTxnReply, enc(&txn.TxnReply{ID: id, Status: txn.StatusYes}))
	if r := c.Ready(); !slices.Equal(sentKinds(&r), []wire.Kind{wire.KindResolve}) {
		t.Errorf("sent %v", sentKinds(&r))
	}
}
