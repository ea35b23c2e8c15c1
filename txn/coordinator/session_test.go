package coordinator

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// End retransmits its requests until they are answered, and follows a new leader.
func TestCoordinatorEndsItsSessions(t *testing.T) {
	c := single(t, func(*Config) {})
	c.Ready()
	c.End(0)
	r := c.Ready()
	var e txn.EndSession
	if len(r.Send) != 1 || r.Send[0].Kind != wire.KindEndSession || txn.EndSessionBody.Decode(r.Send[0].Body, &e) != nil {
		t.Fatalf("%+v", r.Send)
	}
	if want := (txn.EndSession{Client: 0xc, First: 1, Session: 1, LowWater: 3}); e != want || c.Ending() != 1 {
		t.Errorf("%+v, want %+v", e, want)
	}
	id := txn.ID{Client: 0xc, Seq: 1}
	c.Step(0, Target{}, wire.KindRefusal, enc(&txn.Refusal{Kind: wire.KindEndSession, ID: id, Reason: txn.ReasonNotLeader, View: 1}))
	if r = c.Ready(); len(r.Send) != 1 || r.Send[0].To.Replica != 1 {
		t.Errorf("it does not follow the leader: %+v", r.Send)
	}
	due, _ := c.NextDeadline()
	c.Tick(due)
	if r = c.Ready(); len(r.Send) != 1 || r.Send[0].Kind != wire.KindEndSession {
		t.Errorf("a lost request is not repeated: %+v", r.Send)
	}
	c.Step(due, Target{Replica: 1}, wire.KindTxnReply, enc(&txn.TxnReply{ID: id, Status: txn.StatusExpired}))
	if _, more := c.NextDeadline(); more || c.Ending() != 0 {
		t.Error("it goes on after the answer")
	}
	c.End(due)
	if r = c.Ready(); len(r.Send) != 0 {
		t.Errorf("ended twice: %+v", r.Send)
	}
	c.Commit(due, 5, Commit{Work: putWork("k")})
	if r = c.Ready(); len(r.Send) != 1 || r.Send[0].Kind != wire.KindOpenSession {
		t.Errorf("a later transaction does not open a session: %+v", r.Send)
	}
}

func TestASessionWithATransactionIsNotEnded(t *testing.T) {
	c := single(t, func(*Config) {})
	c.Commit(0, 1, Commit{Work: putWork("k")})
	c.Ready()
	c.End(0)
	if r := c.Ready(); len(r.Send) != 0 || c.Ending() != 0 {
		t.Errorf("%+v", r.Send)
	}
}

// The client is closed while a session is being opened, with two requests, for a cancelled write.
func TestASessionIsEndedWhenItIsOpen(t *testing.T) {
	c := New(testConfig(1))
	c.Commit(0, 1, Commit{Work: putWork("k")})
	c.Ready()
	due, _ := c.NextDeadline()
	c.Tick(due)
	to := c.Ready().Send[0].To
	c.Cancel(due, 1)
	c.End(due)
	if r := c.Ready(); len(r.Send) != 0 || c.Ending() != 1 {
		t.Fatalf("%d sessions end, %+v", c.Ending(), r.Send)
	}
	c.Step(due, to, wire.KindSessionReply, enc(&txn.SessionReply{Level: feature.Newest, Client: 0xc, First: 1, Session: 1}))
	c.End(due)
	if r := c.Ready(); len(r.Send) != 1 || r.Send[0].Kind != wire.KindEndSession {
		t.Errorf("%+v", r.Send)
	}
}

// A node of an earlier release opens sessions below the floor, where it would take an addition for
// a plain write. The client sends it no transaction, says why, and goes on when the level has
// risen.
func TestNoTransactionGoesToAShardBelowTheFloor(t *testing.T) {
	c := New(testConfig(1))
	c.Commit(0, 1, Commit{Work: addWork("k")})
	c.Commit(0, 2, Commit{Work: addWork("k")})
	to := c.Ready().Send[0].To
	answer := func(now wire.Time, level wire.Level) []wire.Kind {
		c.Step(now, to, wire.KindSessionReply, enc(&txn.SessionReply{Level: level, Client: 0xc, First: 1, Session: 1}))
		r := c.Ready()
		return sentKinds(&r)
	}
	if sent := answer(0, feature.Oldest-1); len(sent) > 0 {
		t.Fatalf("it sends %v", sent)
	}
	c.Cancel(0, 2)
	if done := c.Ready().Done; len(done) != 1 || !strings.Contains(done[0].Cause.Detail, "upgrade and start all its nodes") {
		t.Errorf("a caller that gives up gets %+v", done)
	}
	due, _ := c.NextDeadline()
	c.Tick(due)
	if r := c.Ready(); !slices.Contains(sentKinds(&r), wire.KindOpenSession) {
		t.Errorf("it does not ask again: %v", sentKinds(&r))
	}
	if sent := answer(due, feature.Oldest); !slices.Equal(sent, []wire.Kind{wire.KindSubmit}) {
		t.Errorf("at the floor it sends %v", sent)
	}
}
