package client_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/anodekv/anode/client"
)

const lockTTL = 30 * time.Second

// lock waits for a lock, and returns a fencing stamp, which is higher for each new owner. Other
// systems refuse a request with a lower stamp than they have seen.
func lock(ctx context.Context, db *client.Client, key string, owner []byte) (fence client.Stamp, _ error) {
	for {
		before, err := db.Stamp(ctx) // so that the watch cannot miss the release
		if err != nil {
			return fence, err
		}
		err = db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return tx.PutIfAbsent(ctx, key, owner, client.WithTTL(lockTTL))
		}, client.StampTo(&fence))
		if !errors.Is(err, client.ErrConditionFailed) {
			return fence, err
		}
		for commit, err := range db.Watch(ctx, client.WatchOptions{Prefix: key, After: before}) {
			if err != nil || slices.ContainsFunc(commit.Changes, func(c client.Change) bool { return c.Deleted }) {
				break
			}
		}
	}
}

// keep renews a lock. The context that it returns ends if that fails.
func keep(ctx context.Context, db *client.Client, key string, owner []byte) (held context.Context, unlock func() error) {
	held, stop := context.WithCancel(ctx)
	go func() {
		defer stop()
		for err := error(nil); err == nil; {
			select {
			case <-held.Done():
				return
			case <-time.After(lockTTL / 3):
			}
			soon, cancel := context.WithTimeout(held, lockTTL/3)
			err = db.Update(soon, func(ctx context.Context, tx *client.Txn) error {
				return tx.CompareAndSwap(ctx, key, owner, owner, client.WithTTL(lockTTL))
			})
			cancel()
		}
	}()
	return held, func() error {
		stop()
		_, err := db.CompareAndSwap(ctx, key, owner, nil)
		return err
	}
}

// A lock with waiting, renewal and a fencing stamp.
func Example_lock() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	first, err := lock(ctx, db, "lock/report", []byte("worker 1"))
	held, unlock := keep(ctx, db, "lock/report", []byte("worker 1"))
	fmt.Println(err, db.Put(held, "report", []byte("done")))

	unlocked := make(chan error)
	go func() { unlocked <- unlock() }()
	second, err := lock(ctx, db, "lock/report", []byte("worker 2"))
	fmt.Println(err, <-unlocked, second.Compare(first) > 0)
	// Output:
	// <nil> <nil>
	// <nil> <nil> true
}

// A queue. The hash tag keeps it in one shard.
func Example_queue() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	// Big-endian numbers sort in their order. They need a prefix, because no key begins with byte
	// 0.
	const jobs, tail = "{mail}job/", "{mail}tail"
	push := func(job string) error {
		return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			last, err := tx.GetAll(ctx, tail)
			if err != nil {
				return err
			}
			next := make([]byte, 8)
			if last[0] != nil {
				binary.BigEndian.PutUint64(next, binary.BigEndian.Uint64(last[0])+1)
			}
			return errors.Join(tx.Put(ctx, tail, next), tx.Put(ctx, jobs+string(next), []byte(job)))
		})
	}
	// A scan walks over recently deleted keys. Jobs commit in the order of their numbers, so a
	// consumer can begin at its last one. An empty queue returns a job without a key.
	pop := func(last string) (client.Pair, error) {
		return client.UpdateValue(ctx, db, func(ctx context.Context, tx *client.Txn) (client.Pair, error) {
			for job, err := range tx.Scan(ctx, client.ScanOptions{Prefix: jobs, Start: last, Limit: 1}) {
				if err != nil {
					return job, err
				}
				return job, tx.Delete(ctx, job.Key)
			}
			return client.Pair{}, nil
		})
	}

	fmt.Println(push("welcome"), push("invoice"))
	for job, err := pop(""); err == nil && job.Key != ""; job, err = pop(job.Key) {
		fmt.Println(string(job.Value))
	}
	// Output:
	// <nil> <nil>
	// welcome
	// invoice
}

// Transactions over several shards pass a counter one at a time. With 16 parts, 16 pass at once.
func Example_dividedCounter() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	for id := range 3 {
		fmt.Println(db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return errors.Join(tx.PutIfAbsent(ctx, fmt.Sprint("order/", id), nil), tx.Add(ctx, fmt.Sprint("orders/", rand.IntN(16)), 1))
		}))
	}
	parts, err := db.Scan(ctx, client.ScanOptions{Prefix: "orders/"})
	total := 0
	for _, part := range parts {
		n, _ := strconv.Atoi(string(part.Value))
		total += n
	}
	fmt.Println(total, err)
	// Output:
	// <nil>
	// <nil>
	// <nil>
	// 3 <nil>
}

func ExampleClient_DeletePrefix() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	fmt.Println(db.Put(ctx, "cache/a", nil), db.Put(ctx, "cache/b", nil))
	fmt.Println(db.DeletePrefix(ctx, "cache/"))
	// Output:
	// <nil> <nil>
	// 2 <nil>
}
