package coordinator

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// A duplicate refusal counts once. Otherwise a transaction that one replica may have applied could
// be retried.
func TestARepeatedRefusalCountsOnce(t *testing.T) {
	if why := runsTwice(single(t, func(*Config) {})); why != "" {
		t.Error(why)
	}
}

// runsTwice tests this case: replica 0 applies a transaction, and its answer is lost. Replica 1
// refuses the second copy, and its refusal arrives twice. Replica 2 answers the third copy that the
// session has expired. runsTwice returns what the coordinator did wrong, or "".
func runsTwice(c *Coordinator) string {
	c.Ready()
	c.Commit(0, 1, Commit{Work: putWork("k")})
	var s txn.Submit
	if r := c.Ready(); len(r.Send) != 1 || txn.SubmitBody.Decode(r.Send[0].Body, &s) != nil {
		return fmt.Sprintf("not submitted: %+v", r)
	}
	lost, _ := c.NextDeadline()
	c.Tick(lost)
	refusal := enc(&txn.Refusal{Kind: wire.KindSubmit, ID: s.ID, Reason: txn.ReasonNotLeader, View: 2})
	for range 2 {
		c.Step(lost, Target{Replica: 1}, wire.KindRefusal, refusal)
	}
	if r := c.Ready(); len(r.Send) != 2 || r.Send[0].To.Replica != 1 || r.Send[1].To.Replica != 2 {
		return fmt.Sprintf("the copies went elsewhere: %+v", r.Send)
	}
	c.Step(lost, Target{Replica: 2}, wire.KindTxnReply, enc(&txn.TxnReply{ID: s.ID, Status: txn.StatusExpired}))
	if r := c.Ready(); len(r.Send) != 0 || len(r.Done) != 1 || r.Done[0].Result != ResultUnknown {
		return fmt.Sprintf("a transaction that may have been carried out is not unknown, or runs again: %+v", r)
	}
	return ""
}
