package lock_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/lock"
	"github.com/anodekv/anode/shard/local"
)

func migrate(ctx context.Context, db *client.Client) error {
	held, err := lock.Acquire(ctx, db, "lock/{acme}migration", 10*time.Second)
	if err != nil {
		return err
	}
	defer func() { _ = held.Release() }() // otherwise the lock expires
	return db.Update(held.Context(), func(ctx context.Context, tx *client.Txn) error {
		if err := held.Guard(ctx, tx); err != nil {
			return err
		}
		return tx.Put(ctx, "{acme}schema", []byte("2"))
	})
}

func Example() {
	ctx := context.Background()
	cluster, err := local.Start(ctx, local.Config{Nodes: 1, Shards: 2, Open: true})
	if err != nil {
		log.Panic(err)
	}
	defer cluster.Stop()
	db, err := client.Open(ctx, client.Config{Servers: cluster.Servers()})
	if err != nil {
		log.Panic(err)
	}
	defer db.Close()

	fmt.Println(migrate(ctx, db))
	fmt.Println(lock.Lead(ctx, db, "mailer", "10.0.0.7", time.Minute, func(ctx context.Context, _ *lock.Lock) error {
		fmt.Println(lock.Leader(ctx, db, "mailer"))
		return nil
	}))
	// Output:
	// <nil>
	// 10.0.0.7 <nil>
	// <nil>
}
