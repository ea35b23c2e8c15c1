package client_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/server"
)

// With early replies, commits take one round trip, and each read sees the write before it. When a
// node has failed, the logs decide.
func TestFastCommits(t *testing.T) {
	for _, durability := range []server.Durability{server.Memory, server.Async} {
		t.Run(durability.String(), func(t *testing.T) {
			cluster := anodetest.Start(t, func(cfg *local.Config) { cfg.FastCommits, cfg.Durability = true, durability })
			db := cluster.Open(t)
			ctx := within(t, time.Minute)
			for early, i := uint64(0), 0; early < 20; i++ {
				fresh := cluster.Open(t) // its second commit is a proposal, however busy the machine is
				must(t, fresh.Put(ctx, "{a}first", nil))
				writeAndRead(ctx, t, fresh, i)
				n, _ := fresh.EarlyCommits()
				early += n
				must(t, fresh.Close())
			}
			cluster.Kill(t, 0)
			for i := range 20 {
				writeAndRead(ctx, t, db, i)
			}
		})
	}
}

// writeAndRead writes one key, and two in a transaction, and reads them.
func writeAndRead(ctx context.Context, t *testing.T, db *client.Client, i int) {
	t.Helper()
	want := fmt.Sprint(i)
	must(t, db.Put(ctx, "a", []byte(want)))
	must(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		if v, err := tx.Get(ctx, "a"); err != nil || string(v) != want {
			return fmt.Errorf("a is %s after %s was written: %v", v, want, err)
		}
		if err := tx.Put(ctx, "b", []byte(want)); err != nil {
			return err
		}
		return tx.Put(ctx, "c", []byte(want))
	}))
	for _, key := range []string{"b", "c"} {
		if v, err := db.Get(ctx, key); err != nil || string(v) != want {
			t.Fatalf("%s is %s after %s was written: %v", key, v, want, err)
		}
	}
}
