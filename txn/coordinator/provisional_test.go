package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// voting returns a coordinator that has sent transaction 4 to the leaders of two shards.
func voting(t *testing.T) (c *Coordinator, keys []string) {
	c, keys = early(t)
	c.cfg.LogOnly = func() bool { return true }
	c.Commit(0, 1, Commit{Work: putWork(keys...)})
	c.Ready()
	return c, keys
}

// hears steps an answer about transaction 4, and returns what follows.
func hears(c *Coordinator, g wire.ShardID, r txn.TxnReply) (sent []wire.Kind, done []Completion) {
	r.ID = txn.ID{Client: 0xc, Seq: 4}
	c.Step(0, Target{Shard: g}, wire.KindTxnReply, enc(&r))
	ready := c.Ready()
	return sentKinds(&ready), slices.Clone(ready.Done)
}

func commitsProvisionally(t *testing.T) string {
	c, keys := voting(t)
	hears(c, 0, txn.TxnReply{Status: txn.StatusYes, Time: 70, Provisional: true})
	sent, done := hears(c, 1, txn.TxnReply{Status: txn.StatusYes, Time: 60, Provisional: true})
	if len(sent) > 0 || len(done) != 1 || done[0].Result != ResultCommitted || done[0].Time != 70 || !c.AwaitsVotes() {
		return fmt.Sprintf("after the provisional votes: %v are sent, %+v", sent, done)
	}
	if sent, _ = hears(c, 0, txn.TxnReply{Status: txn.StatusYes, Time: 70}); len(sent) > 0 {
		return fmt.Sprintf("%v are sent while a vote is provisional", sent)
	}
	sent, done = hears(c, 1, txn.TxnReply{Status: txn.StatusYes, Time: 60})
	if !slices.Equal(sent, []wire.Kind{wire.KindCommit, wire.KindCommit}) || len(done) > 0 || c.AwaitsVotes() {
		return fmt.Sprintf("after the final votes: %v are sent, %+v", sent, done)
	}
	c.Commit(0, 2, Commit{Work: putWork(keys[0])})
	var s txn.Submit
	if r := c.Ready(); txn.SubmitBody.Decode(r.Send[0].Body, &s) != nil || s.LowWater != 4 || s.After != 70 {
		return fmt.Sprintf("the next transaction has the mark %d, and follows the time %d", s.LowWater, s.After)
	}
	return ""
}

func abortsProvisionally(t *testing.T) string {
	c, _ := voting(t)
	sent, done := hears(c, 0, txn.TxnReply{Status: txn.StatusNo, Key: []byte("k"), Provisional: true})
	if len(sent) > 0 || len(done) != 1 || done[0].Result != ResultConflict || string(done[0].Key) != "k" {
		return fmt.Sprintf("after a provisional no: %v are sent, %+v", sent, done)
	}
	if sent, _ = hears(c, 0, txn.TxnReply{Status: txn.StatusNo}); !slices.Equal(sent, []wire.Kind{wire.KindAbort}) {
		return fmt.Sprintf("after the final no: %v are sent", sent)
	}
	return ""
}

func TestOnlyTheCallerActsOnProvisionalVotes(t *testing.T) {
	for _, wrong := range []string{commitsProvisionally(t), abortsProvisionally(t)} {
		if wrong != "" {
			t.Error(wrong)
		}
	}
}

func proposalFails(t *testing.T) string {
	c, keys := early(t)
	c.Commit(0, 1, Commit{Work: putWork(keys...)})
	no := txn.TxnReply{Status: txn.StatusNo, Key: []byte(keys[0]), Early: true, Provisional: true}
	if _, done := hears(c, 0, no); len(done) > 0 {
		return fmt.Sprintf("after a provisional no: %+v", done)
	}
	no.Provisional = false
	if _, done := hears(c, 0, no); len(done) != 1 || done[0].Result != ResultConflict {
		return fmt.Sprintf("after the final no: %+v", done)
	}
	for i := range uint64(3) { // the retry goes to the leader alone
		c.Commit(0, 2+i, Commit{Work: putWork(keys[0])})
		m, s := c.Ready().Send[0], txn.Submit{}
		if m.Kind == wire.KindPropose {
			m.Body = proposed(m.Body)[1:]
		}
		if txn.SubmitBody.Decode(m.Body, &s) != nil || (m.Kind == wire.KindPropose) != s.FullQuorum || s.FullQuorum != (i > 0) {
			return fmt.Sprintf("commit %d: %v, %+v", i, m.Kind, s)
		}
		answerAll(c, s.ID.Seq, txn.StatusCommitted)
	}
	return ""
}

func TestAProposalFailsOnlyByAFinalVote(t *testing.T) {
	if wrong := proposalFails(t); wrong != "" {
		t.Error(wrong)
	}
}

func TestAVoteThatIsLostIsNeverCommitted(t *testing.T) {
	c, _ := voting(t)
	hears(c, 0, txn.TxnReply{Status: txn.StatusYes, Provisional: true})
	hears(c, 1, txn.TxnReply{Status: txn.StatusYes})
	if sent, done := hears(c, 0, txn.TxnReply{Status: txn.StatusLost}); !slices.Equal(sent, []wire.Kind{wire.KindResolve}) || len(done) > 0 || c.AwaitsVotes() {
		t.Errorf("%v are sent, %+v", sent, done)
	}
}

func TestACoordinatorSaysThatItCannotDecide(t *testing.T) {
	c, _ := voting(t)
	hears(c, 1, txn.TxnReply{Status: txn.StatusYes})
	c.Step(0, Target{}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 4}, Status: txn.StatusLost}))
	var question twopc.Resolve
	if err := twopc.ResolveBody.Decode(c.Ready().Send[0].Body, &question); err != nil || !question.Undecidable {
		t.Errorf("%+v, %v", question, err)
	}
}

func TestARequestThatWaitsAtOneShardHurriesTheOthers(t *testing.T) {
	yes, awaited := txn.TxnReply{Status: txn.StatusYes, Provisional: true}, txn.TxnReply{Status: txn.StatusYes, Provisional: true, Awaited: true}
	for _, order := range [][2]wire.ShardID{{0, 1}, {1, 0}} {
		c, _ := voting(t)
		var all []wire.Kind
		for _, g := range order {
			sent, _ := hears(c, g, []txn.TxnReply{yes, awaited}[g])
			all = append(all, sent...)
		}
		// A shard that has not voted learns that the transaction is awaited.
		if !slices.Equal(all, []wire.Kind{wire.KindRead, wire.KindResolve}[order[1]:]) {
			t.Errorf("order %v: %v are sent", order, all)
		}
	}
}

// However long the disks take, the leader is not taken for dead, and gets few copies.
func TestALeaderThatWaitsForDisksIsNotLeft(t *testing.T) {
	c, _ := voting(t)
	for g := range wire.ShardID(2) {
		hears(c, g, txn.TxnReply{Status: txn.StatusYes})
	}
	copies := 0
	for now := wire.Time(0); now < wire.Time(wire.Second); now = now.Add(wire.Millisecond) {
		c.Tick(now)
		for _, m := range slices.Clone(c.Ready().Send) {
			if copies++; m.To.Replica != 0 {
				t.Fatalf("after %d ms a %v goes to %v", now/wire.Time(wire.Millisecond), m.Kind, m.To)
			}
			c.Step(now, m.To, wire.KindRefusal, enc(&txn.Refusal{Kind: m.Kind, ID: txn.ID{Client: 0xc, Seq: 4}, Reason: txn.ReasonWaited}))
		}
	}
	if copies == 0 || copies > 12 {
		t.Errorf("%d copies in a second", copies)
	}
}

func TestTheFirstTransactionsAskForFinalVotes(t *testing.T) {
	c, keys := early(t)
	c.cfg.LogOnly, c.cfg.FinalFirst = func() bool { return true }, 2
	for token, want := range []bool{false, true} {
		c.Commit(0, uint64(token), Commit{Work: putWork(keys...)})
		var p twopc.Prepare
		if err := twopc.PrepareBody.Decode(c.Ready().Send[0].Body, &p); err != nil || p.Provisional != want {
			t.Errorf("transaction %d: provisional %v, %v", token+2, p.Provisional, err)
		}
	}
}
