package client_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/twopc"
)

// putMany starts goroutines that put a key once each, and returns when all wait or are done.
func putMany(t *testing.T, db *client.Client, key string, n int) *sync.WaitGroup {
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			if err := db.Put(t.Context(), key, nil); err != nil && !t.Failed() {
				t.Error(err)
			}
		})
	}
	synctest.Wait()
	return &all
}

// A lost write holds the low-water mark back. At the limit, further writes wait until it is
// answered or set aside, or their context ends. Reads and deletes go on.
func TestWritesWaitAtTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 2)
		db, a, b, c := f.open(), f.keyAt(0, "a"), f.keyAt(1, "b"), f.keyAt(0, "c")
		f.lose(1, wire.KindSubmit)
		defer putMany(t, db, b, 1).Wait()
		defer putMany(t, db, a, twopc.MaxRecords+100).Wait()
		defer f.found(1)
		err := db.Put(within(t, 50*time.Millisecond), c, nil)
		if !failedAt(err, client.ErrOverloaded, 1) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a write at the limit: %v", err)
		}
		must(t, db.Delete(within(t, time.Millisecond), a))
		if _, err := db.Get(within(t, time.Millisecond), c); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("a read at the limit: %v", err)
		}
	})
}

// A shard that stays down holds the low-water mark back only for a while. Then the other shards
// take any number of writes, and further ones to that shard wait for it.
func TestWritesDoNotWaitForAShardThatStaysDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3)
		db := f.open()
		f.lose(1, wire.KindSubmit)
		defer putMany(t, db, f.keyAt(1, "down"), 1).Wait()
		defer f.found(1)
		putMany(t, db, f.keyAt(0, "full"), twopc.MaxRecords).Wait()
		must(t, db.Put(within(t, 4*time.Second), f.keyAt(2, "free"), nil))
		putMany(t, db, f.keyAt(0, "full"), twopc.MaxRecords+1).Wait()
		if err := db.Put(within(t, time.Second), f.keyAt(1, "down"), nil); !failedAt(err, client.ErrUnavailable, 1) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a write to the shard that is down: %v", err)
		}
	})
}

// Calls that wait for the window count as in flight, and Close ends them like those under way.
func TestCloseEndsWaitingCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls = 8 * client.WindowCalls
		f := newFake(t, 1)
		cfg := f.config()
		cfg.CloseWait = 50 * time.Millisecond
		db, err := client.Open(t.Context(), cfg)
		must(t, err)
		f.lose(0, wire.KindRead)
		errs := make(chan error, calls)
		for range calls {
			go func() {
				_, err := db.Get(t.Context(), "a")
				errs <- err
			}()
		}
		synctest.Wait()
		if n := db.Stats().InFlight; n != calls {
			t.Errorf("%d calls in flight, want %d", n, calls)
		}
		must(t, db.Close())
		unsent := 0
		for range calls {
			if errors.Is(<-errs, client.ErrOverloaded) {
				unsent++
			}
		}
		if want := calls - client.WindowCalls; unsent != want {
			t.Errorf("%d calls were not sent, want %d", unsent, want)
		}
	})
}
