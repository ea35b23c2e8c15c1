package coordinator

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// A transaction that does not finish holds the low-water mark back. The client then stops before a
// shard would have to keep too many records. It sends nothing, and names the shard with the
// unfinished transaction.
func TestNoShardIsAskedToRememberTooMuch(t *testing.T) {
	const held = 5
	cfg := testConfig(2)
	cfg.Map, cfg.MaxRecords = topology.NewMap(2), held
	c := New(cfg)
	keys, token := [2]string{keyOf(cfg.Map, 0), keyOf(cfg.Map, 1)}, uint64(0)
	seqs := map[uint64]uint64{}
	commit := func(g int) {
		token++
		c.Commit(0, token, Commit{Work: putWork(keys[g])})
	}
	serve := func(skip uint64) (done []Completion) {
		for {
			r := c.Ready()
			done = append(done, r.Done...)
			for _, m := range r.Send {
				switch m.Kind {
				case wire.KindOpenSession:
					var o txn.OpenSession
					if err := txn.OpenSessionBody.Decode(m.Body, &o); err != nil {
						t.Fatal(err)
					}
					c.Step(0, m.To, wire.KindSessionReply, enc(&txn.SessionReply{Level: feature.Newest, Client: o.Client, First: o.First, Session: 1}))
				case wire.KindSubmit:
					var s txn.Submit
					if err := txn.SubmitBody.Decode(m.Body, &s); err != nil {
						t.Fatal(err)
					}
					if seqs[token] = s.ID.Seq; s.ID.Seq != skip {
						c.Step(0, m.To, wire.KindTxnReply, enc(&txn.TxnReply{ID: s.ID, Status: txn.StatusCommitted}))
					}
				}
			}
			if len(r.Send) == 0 {
				return done
			}
		}
	}
	commit(1) // opens the session there
	serve(0)
	stuck := seqs[token] + 2 // the next takes a number for its session
	commit(0)
	if done := serve(stuck); len(done) != 0 || seqs[token] != stuck {
		t.Fatalf("%+v, number %d", done, seqs[token])
	}
	for g, room := range []int{held - 1, held} {
		for range room {
			commit(g)
			if done := serve(stuck); len(done) != 1 || done[0].Result != ResultCommitted {
				t.Fatalf("shard %d: %+v", g, done)
			}
		}
	}
	for g := range keys {
		commit(g)
		r := c.Ready()
		if len(r.Send) != 0 || len(r.Done) != 1 || r.Done[0].Result != ResultOverloaded || r.Done[0].Cause.Group != 0 || r.Done[0].ID != (txn.ID{}) {
			t.Errorf("shard %d: %+v", g, r)
		}
	}
	c.Step(0, Target{}, wire.KindTxnReply, enc(&txn.TxnReply{ID: txn.ID{Client: cfg.Client, Seq: stuck}, Status: txn.StatusCommitted}))
	serve(0)
	for g := range keys {
		commit(g)
		if done := serve(0); len(done) != 1 || done[0].Result != ResultCommitted {
			t.Errorf("shard %d, when nothing is stuck any more: %+v", g, done)
		}
	}
}

func keyOf(m topology.Map, g topology.ID) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("k", i); m.Of([]byte(key)) == g {
			return key
		}
	}
}

// The client's limit must not exceed that of the shards.
func TestShardsHoldWhatClientsMayLeave(t *testing.T) {
	var cfg Config
	cfg.setDefaults()
	if cfg.MaxRecords > twopc.MaxRecords || reserve > twopc.ReservedRecords {
		t.Errorf("clients leave up to %d and %d transactions, shards hold %d and %d", cfg.MaxRecords, reserve, twopc.MaxRecords, twopc.ReservedRecords)
	}
}
