package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

func TestOnlyQueuesEndFastDecisionsAndNoNearerShard(t *testing.T) {
	const short, long = 100 * wire.Microsecond, 10 * wire.Millisecond
	for slow, far := range []bool{false, true} { // the slow commits are at the near shard, or another
		c, keys := early(t)
		var now wire.Time
		proposed := 0
		for i := range uint64(200) {
			g, took := slow, long
			if i%4 == 0 {
				g, took = 0, short
			}
			c.Commit(now, 1+i, Commit{Work: putWork(keys[g])})
			seq := c.nextSeq - 1
			if c.unfinished[seq].participants[0].tally != nil {
				proposed++
				c.unfinished[seq].took = took / 2 // it was decided on the fast path
			} else {
				took *= 2
			}
			now = now.Add(took)
			reply := txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: seq}, Status: txn.StatusCommitted, Early: true}
			c.Step(now, Target{Shard: wire.ShardID(g)}, wire.KindTxnReply, enc(&reply))
			c.Ready()
		}
		if (proposed > 100) != far || (c.Unqueued() > long/2) != far {
			t.Errorf("far %v: %d of 200 commits were proposed, and need %v", far, proposed, c.Unqueued())
		}
	}
}

func TestTheFastestCommitIsForgotten(t *testing.T) {
	commit := newTransaction(1, 1)
	commit.participants[0].shard, commit.took = new(shard), wire.Millisecond
	unqueued := commit.addUnqueued(0)
	for second := range wire.Duration(5) {
		commit.took = 20 * wire.Millisecond
		unqueued = commit.addUnqueued(wire.Time(second * wire.Second))
	}
	if unqueued != 20*wire.Millisecond {
		t.Errorf("five seconds after the leader has moved away: %v", unqueued)
	}
}

// On a full machine no commit of a client is fast. Only the leader knows that this is no distance.
func TestTheLeaderTellsQueuesFromDistance(t *testing.T) {
	const took = 20 * wire.Millisecond
	for saves, want := range map[wire.Duration]uint64{took / 2: 20, took / 100: 3} {
		c, keys := early(t)
		for i := range uint64(20) {
			now := wire.Time(i) * wire.Time(took)
			c.Commit(now, 1+i, Commit{Work: putWork(keys[0])})
			reply := txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: c.nextSeq - 1}, Status: txn.StatusCommitted, Early: true, Saves: saves}
			c.unfinished[reply.ID.Seq].took = took / 2 // as if it was decided on the fast path
			c.Step(now.Add(took), Target{}, wire.KindTxnReply, enc(&reply))
		}
		if got := c.Stats().Proposed; got != want {
			t.Errorf("to save %v: %d proposals, want %d", saves, got, want)
		}
	}
}

func TestProposalsThatGainNothingBecomeRare(t *testing.T) {
	c, keys := early(t)
	for i := range uint64(100) {
		now := wire.Time(i) * wire.Time(wire.Millisecond)
		c.Commit(now, 1+i, Commit{Work: putWork(keys[0])})
		reply := txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: c.nextSeq - 1}, Status: txn.StatusCommitted, Early: true, Saves: wire.Millisecond / 2}
		c.Step(now.Add(wire.Millisecond), Target{}, wire.KindTxnReply, enc(&reply))
	}
	if got := c.Stats().Proposed; got < 2 || got > 15 {
		t.Errorf("%d of 100 commits are proposed, and no follower answers", got)
	}
}
