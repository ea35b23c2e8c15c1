package client_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
)

// BenchmarkLongView reads keys one after the other, beside two writers of other keys. Half of the
// keys exist. The time must grow like the number of steps.
func BenchmarkLongView(b *testing.B) {
	cluster := anodetest.Start(b, anodetest.Shards(4))
	reader, writer := cluster.Open(b), cluster.Open(b)
	var keys []string
	must(b, writer.Update(b.Context(), func(ctx context.Context, tx *client.Txn) (err error) {
		for i := 0; i < 10000 && err == nil; i += 2 {
			keys = append(keys, fmt.Sprint("step/", i), fmt.Sprint("step/", i+1))
			err = tx.Put(ctx, keys[i], nil)
		}
		return err
	}))
	ctx, stop := context.WithCancel(b.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for w := range 2 {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				_ = writer.Put(ctx, fmt.Sprint("{other}", w, "/", i%1000), nil) // the other shards are quiet
			}
		})
	}
	for _, steps := range []int{1000, 10000} {
		b.Run(fmt.Sprint(steps), func(b *testing.B) {
			for b.Loop() {
				must(b, reader.View(ctx, inSteps(keys[:steps]...)))
			}
		})
	}
}
