package client_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// Commits at many shards wait in the client while the shards do not answer. Other calls go on.
func TestWideCommitsWaitInTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const shards, callers = 8, 100
		f := newFake(t, shards)
		db := f.open()
		f.lose(1, wire.KindOpenSession)
		var all sync.WaitGroup
		var unsent atomic.Int32
		update := func(ctx context.Context, name string) error {
			return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				for g := range shards {
					must(t, tx.Put(ctx, f.keyAt(g, name), nil))
				}
				return nil
			})
		}
		for i := range callers {
			ctx := within(t, time.Second-time.Duration(i)*time.Millisecond) // the last ones give up first
			all.Go(func() {
				if strings.Contains(fmt.Sprint(update(ctx, fmt.Sprint(i, "k"))), "nothing was sent") {
					unsent.Add(1)
				}
			})
			synctest.Wait()
		}
		must(t, db.Put(within(t, 10*time.Millisecond), f.keyAt(0, "narrow"), nil))
		all.Wait()
		if n := unsent.Load(); n != callers-128/shards {
			t.Errorf("%d commits have waited", n)
		}
		f.found(1)
		must(t, update(within(t, 5*time.Second), "later"))
	})
}

// Commits that need a shard that is down keep those at other shards waiting only for a moment.
func TestWideCommitsPassAShardThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const width = 8
		f := newFake(t, width+1)
		db := f.open()
		f.lose(0, wire.KindOpenSession)
		update := func(ctx context.Context, first int, name string) error {
			return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				for g := range width {
					must(t, tx.Put(ctx, f.keyAt(first+g, name), nil))
				}
				return nil
			})
		}
		var all sync.WaitGroup
		for i := range 100 {
			ctx := within(t, 5*time.Second)
			all.Go(func() { _ = update(ctx, 0, fmt.Sprint(i, "k")) })
			synctest.Wait()
		}
		must(t, update(within(t, 1500*time.Millisecond), 1, "healthy"))
		all.Wait()
		f.found(0)
	})
}
