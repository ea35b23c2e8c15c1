package coordinator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// single returns a coordinator with one shard, where it has a session.
func single(t *testing.T, change func(*Config)) *Coordinator {
	t.Helper()
	cfg := testConfig(1)
	cfg.Map = topology.NewMap(1)
	change(&cfg)
	c := New(cfg)
	c.Commit(0, 1<<60, Commit{Work: putWork("open")})
	c.Step(0, Target{}, wire.KindSessionReply, enc(&txn.SessionReply{Level: feature.Newest, Client: 0xc, First: 1, Session: 1}))
	c.Step(0, Target{}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 2}, Status: txn.StatusCommitted}))
	wantDone(t, c, 1<<60, ResultCommitted)
	return c
}

func wantDone(t *testing.T, c *Coordinator, token uint64, want Result) Completion {
	t.Helper()
	for _, done := range c.Ready().Done {
		if done.Token == token {
			if done.Result != want {
				t.Errorf("token %d: %v (%v), want %v", token, done.Result, done.Cause, want)
			}
			return done
		}
	}
	t.Errorf("token %d is not answered, want %v", token, want)
	return Completion{}
}

func committed(c *Coordinator, seq uint64) {
	c.Step(0, Target{}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: seq}, Status: txn.StatusCommitted}))
}

func TestCallersBeyondTheLimitAreTurnedAway(t *testing.T) {
	c := single(t, func(cfg *Config) { cfg.MaxOpen = 3 })
	for token := range uint64(3) {
		c.Read(0, token, txn.KeyRead{Keys: [][]byte{[]byte("k")}})
	}
	c.Read(0, 3, txn.KeyRead{Keys: [][]byte{[]byte("k")}})
	wantDone(t, c, 3, ResultOverloaded)
	c.Cancel(0, 1)
	wantDone(t, c, 1, ResultCancelled)
	c.Read(0, 4, txn.KeyRead{Keys: [][]byte{[]byte("k")}})
	if r := c.Ready(); len(r.Done) != 0 || len(r.Send) != 1 {
		t.Errorf("there is room again: %+v", r)
	}
}

func TestUnfinishedTransactionsCountThoughTheirCallersAreGone(t *testing.T) {
	c := single(t, func(cfg *Config) { cfg.MaxOpen = 2 })
	for token := range uint64(2) {
		c.Commit(0, token, Commit{Work: putWork("k")})
		c.Cancel(0, token)
	}
	c.Commit(0, 2, Commit{Work: putWork("k")})
	if done := wantDone(t, c, 2, ResultOverloaded); done.Cause.String() != "shard 0: no answer" {
		t.Errorf("the obstacle is the shard that does not answer: %v", done.Cause)
	}
	committed(c, 3)
	c.Commit(0, 3, Commit{Work: putWork("k")})
	if n := c.Unfinished(); n != 2 {
		t.Errorf("%d unfinished, want the old one and the new one", n)
	}
}

func TestNumbersDoNotRunAwayFromTheMark(t *testing.T) {
	c := single(t, func(cfg *Config) { cfg.MaxSpan = 10 })
	c.Commit(0, 0, Commit{Work: putWork("stuck")})
	c.Ready()
	for token := uint64(1); token < 10; token++ {
		c.Commit(0, token, Commit{Work: putWork("k")})
		committed(c, 3+token)
		wantDone(t, c, token, ResultCommitted)
	}
	c.Commit(0, 10, Commit{Work: putWork("k")})
	wantDone(t, c, 10, ResultOverloaded)
	committed(c, 3)
	wantDone(t, c, 0, ResultCommitted)
	c.Commit(0, 11, Commit{Work: putWork("k")})
	committed(c, 13)
	wantDone(t, c, 11, ResultCommitted)
}

func TestWhatDoesNotFitIsNotSent(t *testing.T) {
	c := single(t, func(cfg *Config) { cfg.MaxBody = txn.BasicCommandBytes })
	work := txn.Work{Writes: make([]txn.Write, txn.BasicCommandBytes/txn.BasicValueBytes+1)}
	for i := range work.Writes {
		work.Writes[i] = txn.Write{Key: fmt.Append(nil, "k", i), Value: make([]byte, txn.BasicValueBytes)}
	}
	c.Commit(0, 1, Commit{Work: work})
	if done := wantDone(t, c, 1, ResultRejected); done.Cause.Reason != txn.ReasonTooLarge {
		t.Errorf("%v", done.Cause)
	}
	c.Commit(0, 2, Commit{Work: txn.Work{Writes: work.Writes[:txn.BasicTransactionBytes/txn.BasicValueBytes]}})
	if r := c.Ready(); len(r.Send) != 1 {
		t.Errorf("the largest transaction fits: %+v", r)
	}
}

func TestATokenInUseIsABug(t *testing.T) {
	c := single(t, func(*Config) {})
	c.Read(0, 1, txn.KeyRead{Keys: [][]byte{[]byte("k")}})
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	c.Read(0, 1, txn.KeyRead{Keys: [][]byte{[]byte("k")}})
}

func TestOutcomesAreForgottenInTheEnd(t *testing.T) {
	c := single(t, func(*Config) {})
	for seq := uint64(3); seq < 3+maxOutcomes+1; seq++ {
		c.Commit(0, seq, Commit{Work: putWork("k")})
		c.Cancel(0, seq)
		committed(c, seq)
	}
	c.Ready()
	if n := len(c.outcomes.bySeq); n != maxOutcomes || len(c.outcomes.order) != n {
		t.Errorf("%d remembered, want %d", n, maxOutcomes)
	}
	c.Outcome(0, 1, txn.ID{Client: 0xc, Seq: 3})
	wantDone(t, c, 1, ResultForgotten)
	c.Outcome(0, 1, txn.ID{Client: 0xc, Seq: 4})
	wantDone(t, c, 1, ResultCommitted)
	c.Outcome(0, 1, txn.ID{Seq: 4})
	wantDone(t, c, 1, ResultUnknown)
}

// Two runs with the same seed must be equal, so nothing may depend on the order of a map.
func TestTheSameSeedSaysTheSame(t *testing.T) {
	run := func() string {
		var b strings.Builder
		c := New(testConfig(7))
		for token := range uint64(50) {
			c.Commit(wire.Time(token), token, Commit{Work: putWork(fmt.Sprint("a", token), fmt.Sprint("b", token), fmt.Sprint("c", token))})
			c.Read(wire.Time(token), 100+token, txn.KeyRead{Keys: [][]byte{fmt.Appendf(nil, "a%d", token), fmt.Appendf(nil, "d%d", token)}})
		}
		for g := range wire.ShardID(4) {
			for first := range uint64(5) {
				c.Step(60, Target{Shard: g}, wire.KindSessionReply, enc(&txn.SessionReply{Level: feature.Newest, Client: 0xc, First: first, Session: 9}))
			}
		}
		for range 400 {
			now, _ := c.NextDeadline()
			c.Tick(now)
			fmt.Fprintf(&b, "%d %v\n", now, c.Ready())
		}
		return b.String()
	}
	if first := run(); first != run() {
		t.Error("two runs differ")
	}
}

// The coordinator must not panic or complete an operation twice, whatever arrives.
func FuzzCoordinatorStep(f *testing.F) {
	f.Add(uint8(wire.KindTxnReply), uint32(0), enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 3}, Status: txn.StatusYes}))
	f.Add(uint8(wire.KindTxnReply), uint32(0), enc(&txn.TxnReply{ID: txn.ID{Client: 0xc, Seq: 3}, Status: 200}))
	f.Add(uint8(wire.KindRefusal), uint32(0), enc(&txn.Refusal{Kind: wire.KindSubmit, ID: txn.ID{Client: 0xc, Seq: 3}, Reason: txn.ReasonTooLarge}))
	f.Add(uint8(wire.KindRefusal), uint32(0), enc(&txn.Refusal{Kind: wire.KindRead, Nonce: 0xc + 1, Reason: 99, View: 1 << 63}))
	f.Add(uint8(wire.KindReadReply), uint32(0), enc(&txn.ReadReply{Nonce: 0xc + 1, Values: []txn.Value{{}}}))
	f.Add(uint8(wire.KindSessionReply), uint32(5), enc(&txn.SessionReply{Level: feature.Newest, Client: 0xc, First: 1, Session: 1}))
	f.Add(uint8(0), uint32(0), []byte(nil))
	f.Fuzz(func(t *testing.T, kind uint8, from uint32, body []byte) {
		c := single(&testing.T{}, func(*Config) {})
		c.Commit(0, 1, Commit{Work: putWork("k")})
		c.Read(0, 2, txn.KeyRead{Keys: [][]byte{[]byte("k")}})
		for range 2 {
			c.Step(1, Target{Shard: wire.ShardID(from), Replica: wire.ReplicaID(from >> 16)}, wire.Kind(kind), body)
		}
		answered := map[uint64]int{}
		for token := range uint64(3) {
			c.Cancel(2, token)
		}
		for _, done := range c.Ready().Done {
			answered[done.Token]++
		}
		if answered[1] != 1 || answered[2] != 1 {
			t.Errorf("answered %v, want each of 1 and 2 once", answered)
		}
	})
}
