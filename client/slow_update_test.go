package client_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
)

// starves runs an Update with 300 ms of work beside a steady writer of its first key.
func starves(t *testing.T, transactionTimeout time.Duration, shards int) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistantAt(t, shards, 3, time.Millisecond, sites{transactionTimeout: transactionTimeout})
		db, rival := d.open(), d.open()
		var keys []string
		for g := range shards {
			keys = append(keys, d.keyAt(g, "account"))
		}
		writing, stop := context.WithCancel(t.Context())
		var writer sync.WaitGroup
		defer writer.Wait()
		defer stop()
		writer.Go(func() {
			for ; writing.Err() == nil; time.Sleep(5 * time.Millisecond) {
				_ = rival.Put(writing, keys[0], nil) // it may wait in vain
			}
		})
		err := db.Update(t.Context(), func(ctx context.Context, tx *client.Txn) error {
			defer time.Sleep(300 * time.Millisecond)
			return readAndWrite(ctx, tx, keys...)
		}, client.Attempts(5))
		if err != nil {
			wrong = fmt.Sprintf("with a transaction timeout of %v and %d shards: %v", transactionTimeout, shards, err)
		}
	})
	return wrong
}

// The timeouts are the ends of the accepted range, the default, and one just below a renewal.
func TestASlowUpdateCommitsWithEveryTransactionTimeout(t *testing.T) {
	for _, timeout := range []time.Duration{10 * time.Millisecond, 60 * time.Millisecond, 0, time.Minute} {
		if wrong := starves(t, timeout, 1) + starves(t, timeout, 2); wrong != "" {
			t.Error(wrong)
		}
	}
}
