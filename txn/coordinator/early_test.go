package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// early returns a coordinator with sessions at two shards whose leaders reply early, and a key of
// each.
func early(t *testing.T) (c *Coordinator, keys []string) {
	t.Helper()
	cfg := testConfig(1)
	cfg.Map = topology.NewMap(2)
	c = New(cfg)
	for g := range topology.ID(2) {
		i := 0
		for cfg.Map.Of(fmt.Append(nil, "k", i)) != g {
			i++
		}
		keys = append(keys, fmt.Sprint("k", i))
	}
	c.Commit(0, 1<<60, Commit{Work: putWork(keys...)})
	for g := range wire.ShardID(2) {
		c.Step(0, Target{Shard: g}, wire.KindSessionReply, enc(&txn.SessionReply{Level: feature.Newest, Client: 0xc, First: 1 + uint64(g), Session: 1}))
	}
	for _, status := range []txn.Status{txn.StatusYes, txn.StatusCommitted} {
		answerAll(c, 3, status)
	}
	wantDone(t, c, 1<<60, ResultCommitted)
	return c, keys
}

// answerAll lets the logs of both shards answer.
func answerAll(c *Coordinator, seq uint64, status txn.Status) {
	for g := range wire.ShardID(2) {
		c.Step(0, Target{Shard: g}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: seq}, Status: status, Early: true}))
	}
}

// decide lets the replicas of both shards decide a transaction on the fast path, as far as they
// take part.
func decide(c *Coordinator, seq uint64) {
	t := c.unfinished[seq]
	for i := range t.participants {
		p := &t.participants[i]
		id, g := txn.ID{Client: 0xc, Seq: seq}, p.shard.id
		c.Step(0, Target{Shard: g}, wire.KindEarly, enc(&txn.EarlyReply{ID: id, Hash: p.hash, Status: txn.StatusYes, Incarnations: make([]wire.Incarnation, 3)}))
		for r := wire.ReplicaID(1); r < 3; r++ {
			c.Step(0, Target{Shard: g, Replica: r}, wire.KindNoted, (&wire.Noted{ProposalID: wire.ProposalID{Client: uint64(id.Client), Seq: id.Seq, Hash: p.hash}}).Append(nil))
		}
	}
}

// proposed returns the command in the body of a KindPropose.
func proposed(body []byte) []byte {
	p, _ := wire.ParseProposal(body)
	return p.Command
}

// sentKinds returns the kinds of the messages that must be sent.
func sentKinds(r *Ready) (kinds []wire.Kind) {
	for _, m := range r.Send {
		kinds = append(kinds, m.Kind)
	}
	return kinds
}

// commitsOnFastPath decides a transaction on the fast path, and returns what the coordinator did
// wrong, or "".
func commitsOnFastPath(t *testing.T) string {
	c, keys := early(t)
	c.Commit(0, 1, Commit{Work: putWork(keys...)})
	if r := c.Ready(); !slices.Equal(sentKinds(&r), slices.Repeat([]wire.Kind{wire.KindPropose}, 6)) {
		return fmt.Sprintf("it was not proposed to all replicas: %v", sentKinds(&r))
	}
	decide(c, 4)
	if r := c.Ready(); len(r.Done) != 1 || r.Done[0].Result != ResultCommitted || len(r.Send) != 0 {
		return fmt.Sprintf("an early decision: %+v, and %v are sent", r.Done, sentKinds(&r))
	}
	c.Commit(0, 2, Commit{Work: putWork(keys[0])})
	var s txn.Submit
	if r := c.Ready(); len(r.Send) != 3 || txn.SubmitBody.Decode(proposed(r.Send[0].Body)[1:], &s) != nil || s.LowWater != 4 {
		return fmt.Sprintf("the next transaction has the mark %d, and the logs have not answered to number 4", s.LowWater)
	}
	answerAll(c, 4, txn.StatusYes)
	if r := c.Ready(); !slices.Equal(sentKinds(&r), slices.Repeat([]wire.Kind{wire.KindCommit}, 2)) || len(r.Done) != 0 {
		return fmt.Sprintf("after the votes: %v are sent, %+v", sentKinds(&r), r.Done)
	}
	if n := c.Stats().Ignored[IgnoredContradiction]; n > 0 {
		return "a contradiction"
	}
	return ""
}

func TestFastDecision(t *testing.T) {
	if why := commitsOnFastPath(t); why != "" {
		t.Error(why)
	}
}

// A log that says something else than what was reported is counted.
func TestContradictionsAreCounted(t *testing.T) {
	c, keys := early(t)
	c.Commit(0, 1, Commit{Work: putWork(keys...)})
	decide(c, 4)
	answerAll(c, 4, txn.StatusNo)
	if n := c.Stats().Ignored[IgnoredContradiction]; n != 1 {
		t.Errorf("%d contradictions", n)
	}
}

// runsAgain lets a session expire while followers may have a copy of the transaction. It returns
// what the coordinator did wrong, or "".
func runsAgain(t *testing.T) string {
	c, keys := early(t)
	c.Commit(0, 1, Commit{Work: putWork(keys[0])})
	c.Ready()
	c.Step(0, Target{}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 4}, Status: txn.StatusExpired}))
	if r := c.Ready(); len(r.Send) != 0 || len(r.Done) != 1 || r.Done[0].Result != ResultUnknown {
		return fmt.Sprintf("a transaction that may have been carried out is not unknown, or runs again: %+v", r)
	}
	return ""
}

func TestAProposalIsACopyInFlight(t *testing.T) {
	if why := runsAgain(t); why != "" {
		t.Error(why)
	}
}

// A caller that was answered on the fast path is not answered again when the shard turns out to
// have lost its data.
func TestALossAfterAFastDecision(t *testing.T) {
	c, keys := early(t)
	c.Commit(0, 1, Commit{Work: putWork(keys...)})
	decide(c, 4)
	wantDone(t, c, 1, ResultCommitted)
	c.Step(0, Target{}, wire.KindRefusal, enc(&txn.Refusal{Kind: wire.KindPrepare, ID: txn.ID{Client: 0xc, Seq: 4}, Reason: txn.ReasonDataLoss}))
	if r := c.Ready(); len(r.Done) != 0 || c.Unfinished() != 1 {
		t.Errorf("%+v, %d unfinished", r.Done, c.Unfinished())
	}
}
