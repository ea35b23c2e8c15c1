package client_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// If the client is idle, the caller's goroutine sends the request itself while the loop sleeps. If
// that request is lost, the loop must wake up to retransmit it.
func TestALoopThatSleepsIsWokenForWhatIsDue(t *testing.T) {
	f := newFake(t, 1)
	ctx := within(t, patience)
	db := f.open()
	must(t, db.Put(ctx, "k", []byte("v")))
	db.Controls().SleepFor(time.Hour)
	for !db.Controls().Sleeps(time.Minute) {
		time.Sleep(time.Millisecond)
		must(t, ctx.Err())
	}
	var lost atomic.Int32
	f.on(0, func(g *fakeShard) {
		g.filter = func(k wire.Kind) bool { return k != wire.KindRead || lost.Add(1) > 1 }
	})
	if v, err := db.Get(ctx, "k"); err != nil || string(v) != "v" {
		t.Errorf("got %q, %v", v, err)
	}
	if lost.Load() < 2 {
		t.Error("no request was lost: this test has lost its point")
	}
}

// parked returns a client whose loop has left the receiving to the callers, and sleeps for ever
// unless it is woken.
func parked(ctx context.Context, t *testing.T, f *fake) *client.Client {
	t.Helper()
	db := f.open()
	db.Controls().SleepFor(time.Hour)
	for !db.Controls().Parked() || !db.Controls().Sleeps(time.Minute) {
		must(t, db.Put(ctx, "k", []byte("v")))
	}
	return db
}

// The goroutine of a single caller receives its answer itself. If the request is lost, or the
// context ends, the loop must take over.
func TestAParkedLoopTakesOver(t *testing.T) {
	f := newFake(t, 1)
	ctx := within(t, patience)
	db := parked(ctx, t, f)
	var lost atomic.Int32
	f.on(0, func(g *fakeShard) {
		g.filter = func(k wire.Kind) bool { return k != wire.KindRead || lost.Add(1) > 1 }
	})
	if v, err := db.Get(ctx, "k"); err != nil || string(v) != "v" || lost.Load() < 2 {
		t.Errorf("after a lost request: %q, %v", v, err)
	}

	db = parked(ctx, t, f)
	f.on(0, func(g *fakeShard) { g.filter = func(k wire.Kind) bool { return k != wire.KindRead } })
	canceled, cancel := context.WithCancel(ctx)
	time.AfterFunc(20*time.Millisecond, cancel)
	if _, err := db.Get(canceled, "k"); !errors.Is(err, context.Canceled) {
		t.Errorf("after the context was canceled: %v", err)
	}
}

// A transaction over two shards is complete for its caller before both shards have the outcome. If
// the message to one of them is lost, the parked loop must wake up in time to retransmit it.
func TestAParkedLoopRepeatsTheOutcome(t *testing.T) {
	f := newFake(t, 2)
	ctx := within(t, patience)
	db := parked(ctx, t, f)
	var commits atomic.Int32
	for g := range 2 {
		f.on(g, func(g *fakeShard) {
			g.filter = func(k wire.Kind) bool { return k != wire.KindCommit || commits.Add(1) > 2 }
		})
	}
	must(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		for _, key := range keysOfEach(db) {
			if err := tx.Put(ctx, key, nil); err != nil {
				return err
			}
		}
		return nil
	}))
	for commits.Load() < 4 {
		time.Sleep(time.Millisecond)
		must(t, ctx.Err())
	}
}

// keysOfEach returns a key of each shard.
func keysOfEach(db *client.Client) []string {
	keys := make([]string, db.Shards())
	for i, found := 0, 0; found < len(keys); i++ {
		key := fmt.Sprint("key", i)
		if g := db.ShardOf(key); keys[g] == "" {
			keys[g] = key
			found++
		}
	}
	return keys
}

// Two callers meet a loop that is parked, one that is about to be, and one that receives. A call
// that nobody receives for would hang, because no other call wakes the loop.
func TestNoCallIsForgottenWhileTheLoopParks(t *testing.T) {
	f := newFake(t, 1)
	db := parked(within(t, patience), t, f)
	rng := rand.New(rand.NewPCG(1, 1))
	began := time.Now()
	for round := 0; round < 10_000 && time.Since(began) < 20*time.Second; round++ {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		var wg sync.WaitGroup
		for range 2 {
			spins := rng.IntN(100_000) // up to the time that a call takes
			wg.Go(func() {
				for ; spins > 0; spins-- {
					continue
				}
				if _, err := db.Get(ctx, "k"); err != nil {
					t.Errorf("get: %v", err)
				}
			})
		}
		wg.Wait()
		if cancel(); t.Failed() {
			return
		}
	}
}
