package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
)

const movingAccounts = 40

// Shards come and go under a load. No call fails, each takes effect once, all reads and a watch see
// the right sum, and a watch of one tag sees each write.
func TestLoadAcrossMoves(t *testing.T) {
	t.Parallel()
	t.Run("more", func(t *testing.T) { loadAcrossMoves(t, 5, 1, 2) })
	t.Run("fewer", func(t *testing.T) { loadAcrossMoves(t, 3, 3, 2) })
}

func loadAcrossMoves(t *testing.T, nodes, from, to int) {
	cluster := anodetest.Start(t, anodetest.Nodes(nodes), anodetest.Shards(from), anodetest.MaxShards(3),
		func(cfg *local.Config) { cfg.FastCommits, cfg.Durability = true, server.Async })
	db, ctx, tcp := cluster.Open(t), within(t, 2*patience), cluster.Config()
	tcp.Transport = client.TransportTCP
	reader, err := client.Open(ctx, tcp)
	must(t, err)
	defer reader.Close()
	var accounts []string
	for i := range movingAccounts {
		accounts = append(accounts, fmt.Sprint("account/", i))
	}
	stamped(t, db, []byte("0"), accounts...)
	counter, began := new(split).key(1, "counter"), stampNow(t, db)

	var load, watches sync.WaitGroup
	var stop atomic.Bool
	repeat := func(pause time.Duration, call func() error) {
		load.Go(func() {
			for ; !stop.Load(); time.Sleep(pause) {
				if err := call(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	var transfers, added, sawTransfers, sawAdded atomic.Int64
	for range 4 {
		repeat(5*time.Millisecond, func() error {
			transfers.Add(1)
			return db.Update(ctx, moveOne(accounts))
		})
	}
	repeat(time.Millisecond, func() error {
		sum, err := db.Add(ctx, counter, 1)
		return errors.Join(err, differs("the counter", sum, added.Add(1)))
	})
	repeat(5*time.Millisecond, func() error { return auditAccounts(ctx, reader, accounts) })
	watching, endWatches := context.WithCancel(ctx)
	follow := func(prefix string, seen *atomic.Int64, step int64) {
		values, sum := map[string]int64{}, int64(0)
		for commit, err := range reader.Watch(watching, client.WatchOptions{Prefix: prefix, After: began}) {
			for _, c := range commit.Changes {
				sum, values[c.Key] = sum+sumOf(c.Value)-values[c.Key], sumOf(c.Value)
			}
			if err = cmp.Or(err, differs("the watched sum", sum, step*seen.Add(1))); err != nil && watching.Err() == nil {
				t.Error(err)
				return
			}
		}
	}
	watches.Go(func() { follow("account/", &sawTransfers, 0) })
	watches.Go(func() { follow(counter, &sawAdded, 1) })
	defer func() { stop.Store(true); endWatches(); load.Wait(); watches.Wait() }()

	cluster.Rebalance(t, to)
	stop.Store(true)
	load.Wait()
	eventually(t, "the watches have all commits", func() bool {
		return t.Failed() || sawTransfers.Load() == transfers.Load() && sawAdded.Load() == added.Load()
	})
}

// moveOne returns a transfer between two random accounts.
func moveOne(accounts []string) func(context.Context, *client.Txn) error {
	order := rand.Perm(len(accounts))
	from, to := accounts[order[0]], accounts[order[1]]
	return func(ctx context.Context, tx *client.Txn) error {
		v, err := tx.GetAll(ctx, from, to)
		if err != nil {
			return err
		}
		return errors.Join(tx.Put(ctx, from, txn.Number(sumOf(v[0])-1)), tx.Put(ctx, to, txn.Number(sumOf(v[1])+1)))
	}
}

// auditAccounts reads all accounts in the ways that meet no conflicts.
func auditAccounts(ctx context.Context, db *client.Client, accounts []string) error {
	snapshot, err := db.Snapshot(ctx)
	if err != nil {
		return err
	}
	count, err := db.Count(ctx, "account/")
	var scanned int64
	for pair, failed := range snapshot.Scan(ctx, client.ScanOptions{Prefix: "account/"}) {
		scanned, err = scanned+sumOf(pair.Value)+1, cmp.Or(err, failed)
	}
	return errors.Join(err, differs("the count", count, movingAccounts), differs("the scan", scanned, movingAccounts),
		db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
			values, err := tx.GetAll(ctx, accounts...)
			return cmp.Or(err, differs("the stale sum", sumOf(values...), 0))
		}, client.Staleness(100*time.Millisecond)))
}

func sumOf(values ...[]byte) (sum int64) {
	for _, v := range values {
		n, _ := txn.ParseNumber(v)
		sum += n
	}
	return sum
}

func differs(what string, got, want int64) error {
	if got == want {
		return nil
	}
	return fmt.Errorf("%s is %d, want %d", what, got, want)
}
