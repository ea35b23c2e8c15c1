package client_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// sessions counts the open sessions of all shards.
func (f *fake) sessions() (n int) {
	for i := range f.shards {
		f.on(i, func(g *fakeShard) { n += g.Stats().Sessions })
	}
	return n
}

// Close ends the client's sessions, because shards have room for a limited number.
func TestCloseEndsTheSessions(t *testing.T) {
	f := newFake(t, 3)
	ctx := within(t, patience)
	for i := range 5 {
		db, err := client.Open(ctx, f.config())
		must(t, err)
		for k := range 6 {
			must(t, db.Put(ctx, fmt.Sprintf("k%d%d", i, k), []byte("v")))
		}
		if f.sessions() == 0 {
			t.Fatal("no session was opened")
		}
		must(t, db.Close())
		eventually(t, fmt.Sprintf("the sessions of client %d have ended", i), func() bool {
			return f.sessions() == 0
		})
	}
	if v, err := f.open().Get(ctx, "k00"); err != nil || string(v) != "v" {
		t.Errorf("%q, %v: what a client wrote went with its session", v, err)
	}
}

// Close does not wait long for shards that do not acknowledge the end of a session.
func TestCloseWaitsForNobodyToTakeNote(t *testing.T) {
	f := newFake(t, 2)
	ctx := within(t, patience)
	cfg := f.config()
	cfg.CloseWait = time.Hour
	db, err := client.Open(ctx, cfg)
	must(t, err)
	must(t, db.Put(ctx, "k", nil))
	for i := range f.shards {
		f.on(i, func(g *fakeShard) { g.filter = func(k wire.Kind) bool { return k != wire.KindEndSession } })
	}
	began := time.Now()
	must(t, db.Close())
	if took := time.Since(began); took > patience {
		t.Errorf("it took %v", took)
	}
	if f.sessions() == 0 {
		t.Error("the session has ended all the same: this test has lost its point")
	}
}
