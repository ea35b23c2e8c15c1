package client_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

// The benchmarks of docs/benchmarks.md on long, slow and contended transactions. With -cluster they
// use the cluster of ANODE_SERVERS. Each runs for loadTime, so give them -benchtime 1x.

var inCluster = flag.Bool("cluster", false, "let the benchmarks of progress use the cluster of ANODE_SERVERS")

const loadTime = 3 * time.Second

type function = func(context.Context, *client.Txn) error

func openFromEnv(b *testing.B) (db *client.Client, prefix string) {
	if !*inCluster {
		b.Skip("it needs -cluster and ANODE_SERVERS")
	}
	cfg, err := client.ConfigFromEnv()
	if err == nil {
		db, err = client.Open(b.Context(), cfg)
	}
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = db.Close() })
	return db, fmt.Sprint(rand.Uint32(), "/")
}

func fillKeys(t testing.TB, db *client.Client, prefix string, n int) {
	for first := 0; first < n; first += 1000 {
		if err := db.Update(t.Context(), func(ctx context.Context, tx *client.Txn) error {
			for i := first; i < min(n, first+1000); i++ {
				_ = tx.Put(ctx, fmt.Sprintf("%s%06d", prefix, i), make([]byte, 100))
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
}

// beside makes rate calls a second for loadTime, with some callers. The result reports their rate.
func beside(b *testing.B, callers, rate int, call func(context.Context) error) (report func()) {
	var wg sync.WaitGroup
	var due, done atomic.Int64
	ctx, began := within(b, loadTime), time.Now()
	for range callers {
		wg.Go(func() {
			for wait.Sleep(ctx, time.Until(began.Add(time.Duration(due.Add(1))*time.Second/time.Duration(rate)))) && ctx.Err() == nil {
				if call(ctx) == nil {
					done.Add(1)
				}
			}
		})
	}
	return func() {
		wg.Wait()
		b.ReportMetric(float64(done.Load())/loadTime.Seconds(), "others/s")
	}
}

// repeat lets callers repeat a transaction for loadTime.
func repeat(b *testing.B, callers int, run func(context.Context, function, ...client.Option) error, fn function) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	var commits, runs, most float64
	var sum, slowest time.Duration
	ctx := within(b, loadTime)
	for range callers {
		wg.Go(func() {
			for err := error(nil); err == nil; {
				began, n := time.Now(), 0.0
				err = run(ctx, func(ctx context.Context, tx *client.Txn) error { n++; return fn(ctx, tx) })
				mu.Lock()
				if most, slowest = max(most, n), max(slowest, time.Since(began)); err == nil {
					commits, runs, sum = commits+1, runs+n, sum+time.Since(began)
				} else if !errors.Is(err, context.DeadlineExceeded) {
					b.Error(err)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(commits/loadTime.Seconds(), "commits/s")
	b.ReportMetric(runs/max(commits, 1), "runs/commit")
	b.ReportMetric(most, "most-runs")
	b.ReportMetric(float64(slowest)*commits/float64(max(sum, 1)), "slowest/mean")
}

func BenchmarkProgressOfAReader(b *testing.B) {
	for _, rate := range []int{100, 10_000} {
		b.Run(fmt.Sprint(rate), func(b *testing.B) {
			db, prefix := openFromEnv(b)
			writer, _ := openFromEnv(b)
			fillKeys(b, db, prefix, 10_000)
			defer beside(b, 64, rate, func(ctx context.Context) error {
				return writer.Put(ctx, fmt.Sprintf("%s%06d", prefix, rand.IntN(10_000)), make([]byte, 100))
			})()
			repeat(b, 1, db.View, func(ctx context.Context, tx *client.Txn) (err error) {
				for _, err = range tx.Scan(ctx, client.ScanOptions{Prefix: prefix}) {
				}
				return err
			})
		})
	}
}

func rewrite(key string, work time.Duration) function {
	return func(ctx context.Context, tx *client.Txn) error {
		if _, err := tx.GetAll(ctx, key); err != nil {
			return err
		}
		time.Sleep(work)
		return tx.Put(ctx, key, []byte("v"))
	}
}

func BenchmarkProgressOfASlowWriter(b *testing.B) {
	db, key := openFromEnv(b)
	other, _ := openFromEnv(b)
	defer beside(b, 4, 200, func(ctx context.Context) error { return other.Update(ctx, rewrite(key, 0)) })()
	repeat(b, 1, db.Update, rewrite(key, 50*time.Millisecond))
}

func BenchmarkProgressAtACounter(b *testing.B) {
	db, prefix := openFromEnv(b)
	repeat(b, 64, db.Update, func(ctx context.Context, tx *client.Txn) error {
		for range 3 {
			_ = tx.PutIfAbsent(ctx, fmt.Sprint(prefix, rand.Uint64()), []byte("v"))
		}
		return tx.Add(ctx, prefix+"orders", 1)
	})
}

func pop(prefix string) function {
	return func(ctx context.Context, tx *client.Txn) (err error) {
		var job client.Pair
		for job, err = range tx.Scan(ctx, client.ScanOptions{Prefix: prefix, Limit: 1}) {
		}
		if err != nil {
			return err
		}
		return tx.Delete(ctx, job.Key)
	}
}

func BenchmarkProgressAtAQueue(b *testing.B) {
	for _, name := range []string{"jobs", "{jobs}"} {
		b.Run(name, func(b *testing.B) {
			db, prefix := openFromEnv(b)
			fillKeys(b, db, prefix+name, 30_000)
			repeat(b, 32, db.Update, pop(prefix+name))
		})
	}
}
