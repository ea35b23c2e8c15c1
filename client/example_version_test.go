package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
)

// edit stores a document if it still has an ETag, and returns the new one. The ETag 0 creates it.
func edit(ctx context.Context, db *client.Client, key string, etag client.Version, body []byte) (client.Version, error) {
	err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return errors.Join(tx.Require(ctx, key, etag), tx.Put(ctx, key, body))
	}, client.VersionTo(&etag))
	return etag, err
}

// A version is an ETag. A stale edit fails, even if the key was deleted and has its value again.
func ExampleTxn_Require() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	created, err := edit(ctx, db, "doc/7", 0, []byte("draft"))
	fmt.Println(err)
	doc, err := db.Lookup(ctx, "doc/7")
	fmt.Println(string(doc.Value), doc.Version == created, err)

	fmt.Println(db.Delete(ctx, "doc/7"))
	again, err := edit(ctx, db, "doc/7", 0, []byte("draft"))
	fmt.Println(again > created, err)
	_, err = edit(ctx, db, "doc/7", created, []byte("stale"))
	fmt.Println(errors.Is(err, client.ErrConditionFailed))
	_, err = edit(ctx, db, "doc/7", again, []byte("final"))
	fmt.Println(err)
	// Output:
	// <nil>
	// draft true <nil>
	// <nil>
	// true <nil>
	// true
	// <nil>
}

// relay publishes the events of the outbox in the order of their commits, and deletes them.
func relay(ctx context.Context, db *client.Client, publish func(event []byte) error) error {
	snapshot, err := db.Snapshot(ctx)
	if err != nil {
		return err
	}
	var events []client.Pair
	for event, err := range snapshot.Scan(ctx, client.ScanOptions{Prefix: "outbox/"}) {
		if err != nil {
			return err
		}
		events = append(events, event)
	}
	slices.SortStableFunc(events, func(a, b client.Pair) int { return cmp.Compare(a.Version, b.Version) })
	for _, event := range events {
		if err := publish(event.Value); err != nil {
			return err
		}
		if err := db.Delete(ctx, event.Key); err != nil {
			return err
		}
	}
	return nil
}

// Writers count up a few accounts, and add an event under a key that says nothing about the order.
// The relay runs meanwhile.
func TestAnOutboxIsInTheOrderOfCommits(t *testing.T) {
	t.Parallel()
	const writers, each, accounts = 6, 25, 3
	cluster, ctx := anodetest.Start(t, anodetest.Shards(4)), within(t, 5*patience) // hundreds of commits in turn
	var running sync.WaitGroup
	defer running.Wait()
	for w := range writers {
		db := cluster.Open(t)
		running.Go(func() {
			for i := range each {
				account, id := fmt.Sprint("account/", (w+i)%accounts), fmt.Sprint(each-i, "-", w)
				err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
					old, _ := tx.Get(ctx, account) // a failed read fails the commit
					n, _ := strconv.Atoi(string(old))
					event := fmt.Append(nil, account, " ", n+1)
					return errors.Join(tx.Put(ctx, account, fmt.Append(nil, n+1)), tx.Put(ctx, "outbox/"+id, event))
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	db, last := cluster.Open(t), map[string]int{}
	for published := 0; published < writers*each; {
		must(t, relay(ctx, db, func(event []byte) error {
			account, n := "", 0
			_, _ = fmt.Sscan(string(event), &account, &n)
			if n != last[account]+1 {
				return fmt.Errorf("%q follows number %d", event, last[account])
			}
			last[account], published = n, published+1
			return nil
		}))
	}
}
