package client_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/server"
)

// Each node loses its memory in turn. One watch runs meanwhile. Another one begins at the same
// stamp afterwards, when all replicas have their history from snapshots or logs of others.
func TestWatchAcrossARollingRestart(t *testing.T) {
	t.Parallel()
	const nodes, transfers = 3, 50
	cluster := anodetest.Start(t, anodetest.Shards(4))
	db, ctx := cluster.Open(t), within(t, 2*patience)
	opts := client.WatchOptions{Prefix: "account/", After: stampNow(t, db)}
	replay := func() (stamps []client.Stamp) {
		balances, sum := map[string]int{}, 0
		for commit, err := range db.Watch(ctx, opts) {
			for _, c := range commit.Changes {
				n, _ := strconv.Atoi(string(c.Value))
				sum, balances[c.Key] = sum+n-balances[c.Key], n
			}
			if err != nil || sum != 0 {
				t.Errorf("the sum is %d after %d commits: %v", sum, len(stamps), err)
			}
			if len(commit.Changes) < 2 {
				break
			}
			stamps = append(stamps, commit.Stamp)
		}
		return stamps
	}
	live := make(chan []client.Stamp, 1)
	go func() { live <- replay() }()
	for node := range nodes {
		for i := range transfers {
			must(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				return errors.Join(tx.Add(ctx, fmt.Sprint("account/", i%9), -7), tx.Add(ctx, fmt.Sprint("account/", (i+4)%9), 7))
			}))
		}
		cluster.Restart(t, node)
	}
	stamped(t, db, make([]byte, 100_000), "account/end")
	if first, second := <-live, replay(); len(first) != nodes*transfers || !slices.Equal(first, second) {
		t.Errorf("%d and %d commits of %d", len(first), len(second), nodes*transfers)
	}
}

// BenchmarkWatchDelay makes 10,000 commits a second, and measures the time from when each is due
// until a watch of another client yields it. Run it with -benchtime 15000x.
func BenchmarkWatchDelay(b *testing.B) {
	for _, keys := range []int{1, 2} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) { watchDelay(b, keys) })
	}
}

func watchDelay(b *testing.B, keys int) {
	const interval, writers = 100 * time.Microsecond, 256
	cluster := anodetest.Start(b, anodetest.Shards(4), func(cfg *local.Config) { cfg.Durability = server.Async })
	db, watcher, ctx := cluster.Open(b), cluster.Open(b), within(b, patience)
	now, err := db.Stamp(ctx)
	if err != nil {
		b.Fatal(err)
	}
	type job struct {
		number int
		due    time.Duration // a commit that waits for a writer counts as begun
	}
	jobs, began := make(chan job, b.N), time.Now()
	commits, delays := make([]time.Duration, b.N), make([]time.Duration, 0, b.N)
	var wg sync.WaitGroup
	for range writers {
		wg.Go(func() {
			for j := range jobs {
				value := binary.LittleEndian.AppendUint64(make([]byte, 92, 100), uint64(j.due))
				names := []string{"a" + strconv.Itoa(j.number), "b" + strconv.Itoa(j.number)}
				if err := db.Update(ctx, setting(value, names[:keys]...)); err != nil {
					b.Error(err)
				}
				commits[j.number] = time.Since(began) - j.due
			}
		})
	}
	b.ResetTimer()
	wg.Go(func() {
		defer close(jobs)
		for i := range b.N {
			due := time.Duration(i) * interval
			time.Sleep(due - time.Since(began))
			jobs <- job{i, due}
		}
	})
	for commit, err := range watcher.Watch(ctx, client.WatchOptions{After: now}) {
		if err != nil {
			b.Fatal(err)
		}
		due := time.Duration(binary.LittleEndian.Uint64(commit.Changes[0].Value[92:]))
		if delays = append(delays, time.Since(began)-due); len(delays) == b.N {
			break
		}
	}
	wg.Wait()
	b.StopTimer()
	for name, all := range map[string][]time.Duration{"commit": commits, "watch": delays} {
		slices.Sort(all)
		b.ReportMetric(all[b.N/2].Seconds()*1e3, name+"-p50-ms")
		b.ReportMetric(all[b.N*99/100].Seconds()*1e3, name+"-p99-ms")
	}
}
