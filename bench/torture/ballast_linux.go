package torture

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/server"
)

const (
	ballastPrefix = "ballast/"
	ballastBytes  = 1000 // of a value
	// ballastBatch is the number of keys in a transaction, and ballastWriters that of callers.
	ballastBatch, ballastWriters = 50, 8
	// rewriteEvery paces the transactions during faults to 2 MB/s.
	rewriteEvery = 25 * time.Millisecond
)

func ballastKey(i int) string { return fmt.Sprintf("%s%09d", ballastPrefix, i) }

// ballastValue returns incompressible bytes that depend only on the key.
func ballastValue(key string) []byte {
	var seed [32]byte
	copy(seed[:], key)
	value := make([]byte, ballastBytes)
	_, _ = rand.NewChaCha8(seed).Read(value) // never fails
	return value
}

// ballastTask is the task of the client process that loads, rewrites or verifies the ballast.
type ballastTask struct {
	Cluster history.Cluster `json:"cluster"`
	Keys    int             `json:"keys"`
	// Limit bounds the load and the verification.
	Limit time.Duration `json:"limit"`
	// Round is the round in which keys are rewritten. Before the first one they are loaded.
	Round  int  `json:"round"`
	Verify bool `json:"verify"`
}

func (r *run) ballastTask(verify bool) task {
	return task{Ballast: &ballastTask{Cluster: r.admin, Keys: r.Plan.Ballast * (1e6 / ballastBytes),
		Limit: 5 * r.Plan.patience(restTime), Round: len(r.rounds), Verify: verify}}
}

// loadBallast writes the ballast, and waits until no fault may lose it. Its time is added to that
// of the run.
func (r *run) loadBallast(ctx context.Context) error {
	began := time.Now()
	if _, err := perform[any](ctx, r, r.ballastTask(false)); err != nil {
		return fmt.Errorf("load the ballast: %w", err)
	}
	if err := r.rest(ctx); err != nil {
		return err
	}
	applied := time.Now()
	ctx, cancel := context.WithTimeout(ctx, r.Plan.patience(restTime))
	defer cancel()
	var full int64
	err := until(ctx, "the ballast is on all disks", func() bool {
		age := time.Since(applied)
		all, err := hashes(ctx, r.lab)
		for _, n := range all {
			if n != nil {
				full = max(full, 100*n.Memory.Data/max(n.Memory.DataLimit, 1))
			}
		}
		for _, replica := range replicasOf(all) {
			if j := replica.Journal; r.Plan.Durability != server.Memory && (!j.Complete || time.Duration(j.Unsynced) > age) {
				return false
			}
		}
		return err == nil
	})
	r.For += time.Since(began)
	r.say("%d MB of ballast are loaded, and fill the nodes to %d %%", r.Plan.Ballast, full)
	return err
}

func (t *ballastTask) run(ctx, over context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, t.Limit)
	defer cancel()
	db, err := client.Open(ctx, client.Config{Servers: t.Cluster.Servers, Key: t.Cluster.Key})
	if err != nil {
		return err
	}
	defer db.Close()
	switch {
	case t.Verify:
		return t.verify(ctx, db)
	case t.Round > 0:
		var all errgroup.Group
		all.Go(func() error { return t.rewrite(over, db) })
		all.Go(func() error { return hotKey.run(over, db) })
		all.Go(func() error { return t.deleteInBulk(over, db) })
		return all.Wait()
	}
	return t.load(ctx, db)
}

func putBallast(ctx context.Context, db *client.Client, keys []string) error {
	return db.Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		for _, key := range keys {
			err = cmp.Or(err, tx.Put(ctx, key, ballastValue(key)))
		}
		return err
	})
}

// ballastBatches divides the first keys of the ballast into transactions, by shard.
func ballastBatches(db *client.Client, keys int) map[uint32][][]string {
	byShard, batches := map[uint32][]string{}, map[uint32][][]string{}
	for i := range keys {
		key := ballastKey(i)
		shard := db.ShardOf(key)
		byShard[shard] = append(byShard[shard], key)
	}
	for shard, own := range byShard {
		batches[shard] = slices.Collect(slices.Chunk(own, ballastBatch))
	}
	return batches
}

func (t *ballastTask) load(ctx context.Context, db *client.Client) error {
	writers, ctx := errgroup.WithContext(ctx)
	writers.SetLimit(ballastWriters)
	for _, batches := range ballastBatches(db, t.Keys) {
		for _, keys := range batches {
			writers.Go(func() error {
				for {
					if err := putBallast(ctx, db, keys); err == nil || unexpected(err) != nil || !wait.Sleep(ctx, retryPause) {
						return err
					}
				}
			})
		}
	}
	return writers.Wait()
}

// rewrite writes the same values again until over ends. It keeps to one shard in each round, so
// that an absent member soon misses more than the log in memory. It keeps to the first tenth of the
// keys, because a write would hide the loss of its key.
func (t *ballastTask) rewrite(over context.Context, db *client.Client) error {
	batches := ballastBatches(db, t.Keys/10)[db.ShardOf(ballastKey(t.Round%(t.Keys/10)))]
	writers, over := errgroup.WithContext(over)
	writers.SetLimit(min(ballastWriters, len(batches)))
	for i, due := 0, time.Tick(rewriteEvery); over.Err() == nil && wait.For(over, due); i++ {
		writers.Go(func() error {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(over), claimTime)
			defer cancel()
			return unexpected(putBallast(ctx, db, batches[i%len(batches)]))
		})
	}
	return writers.Wait()
}

// verify compares all keys and values. Each page is a transaction, so no snapshot has to last.
func (t *ballastTask) verify(ctx context.Context, db *client.Client) error {
	const page = 1000
	found := 0
	for start, size := ballastPrefix, page; size == page; {
		pairs, err := db.Scan(ctx, client.ScanOptions{Prefix: ballastPrefix, Start: start, Limit: page})
		if err != nil {
			return fmt.Errorf("read the ballast: %w", err)
		}
		for _, pair := range pairs {
			if want := ballastKey(found); pair.Key != want || !bytes.Equal(pair.Value, ballastValue(want)) {
				return fmt.Errorf("key %q is missing or has a wrong value; the scan has returned %q", want, pair.Key)
			}
			found, start = found+1, pair.Key+"\x00"
		}
		size = len(pairs)
	}
	if found != t.Keys {
		return fmt.Errorf("the ballast has %d keys instead of %d", found, t.Keys)
	}
	return nil
}
