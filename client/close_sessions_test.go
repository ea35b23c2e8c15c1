package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// A new client often asks twice for its session: the first request lacks the proof of its address,
// or the answer is slow.
func TestCloseEndsSessionsThatWereRequestedTwice(t *testing.T) {
	f := newFake(t, 3)
	db := f.open()
	for i := range f.shards {
		seen := 0
		f.on(i, func(g *fakeShard) {
			g.filter = func(k wire.Kind) bool {
				if k == wire.KindOpenSession {
					seen++
				}
				return seen > 1
			}
		})
		must(t, db.Put(within(t, patience), f.keyAt(i, "k"), nil))
	}
	must(t, db.Close())
	eventually(t, "the sessions have ended", func() bool { return f.sessions() == 0 })
}

// A shard that does not answer leaves a transaction unfinished. The other shards are not to blame.
func TestCloseEndsTheSessionsOfShardsThatAnswer(t *testing.T) {
	f := newFake(t, 2)
	cfg := f.config()
	cfg.CloseWait = 10 * time.Millisecond
	db, err := client.Open(within(t, patience), cfg)
	must(t, err)
	for i := range f.shards {
		must(t, db.Put(within(t, patience), f.keyAt(i, "k"), nil))
	}
	var sent atomic.Bool
	f.on(1, func(g *fakeShard) { g.filter = func(wire.Kind) bool { sent.Store(true); return false } })
	ended := make(chan error)
	go func() { ended <- db.Put(context.Background(), f.keyAt(1, "k"), nil) }()
	eventually(t, "the write is under way", sent.Load)
	must(t, db.Close())
	if <-ended == nil {
		t.Error("the write has succeeded")
	}
	eventually(t, "only the silent shard has a session", func() bool { return f.sessions() == 1 })
}
