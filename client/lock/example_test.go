package lock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/lock"
	"github.com/anodekv/anode/shard/local"
)

func migrate(ctx context.Context, db *client.Client) error {
	held, err := lock.Acquire(ctx, db, "lock/{acme}migration", time.Minute)
	if err != nil {
		return err
	}
	return held.Do(ctx, func(ctx context.Context) error {
		return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			if err := held.Guard(ctx, tx); err != nil {
				return err
			}
			return tx.Put(ctx, "{acme}schema", []byte("2"))
		})
	})
}

// open starts a cluster for an example.
func open(ctx context.Context) (db *client.Client, stop func()) {
	cluster, err := local.Start(ctx, local.Config{Nodes: 1, Shards: 2, Open: true})
	if err != nil {
		log.Panic(err)
	}
	db, err = client.Open(ctx, client.Config{Servers: cluster.Servers()})
	if err != nil {
		log.Panic(err)
	}
	return db, func() {
		_ = db.Close()
		cluster.Stop()
	}
}

func Example() {
	ctx := context.Background()
	db, stop := open(ctx)
	defer stop()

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

// A nightly job starts on all hosts, and runs on one.
func ExampleTryAcquire() {
	ctx := context.Background()
	db, stop := open(ctx)
	defer stop() // it releases the lock

	for _, host := range []string{"first", "second"} {
		_, err := lock.TryAcquire(ctx, db, "nightly", host, time.Minute)
		switch {
		case errors.Is(err, lock.ErrHeld):
			fmt.Println(host, "skips the job")
		case err != nil:
			log.Panic(err)
		default:
			fmt.Println(host, "does the job")
		}
	}
	// Output:
	// first does the job
	// second skips the job
}

// The active server publishes its address when it is ready, and others follow that.
func ExampleLeaders() {
	ctx := context.Background()
	db, stop := open(ctx)
	defer stop()

	active, err := lock.AcquireAs(ctx, db, "active", "starting", time.Minute)
	if err != nil {
		log.Panic(err)
	}
	for leader, err := range lock.Leaders(ctx, db, "active") {
		fmt.Printf("%q %v\n", leader, err)
		switch leader {
		case "starting":
			err = active.SetValue(ctx, "10.0.0.7")
		case "10.0.0.7":
			err = active.Unlock()
		default:
			return
		}
		if err != nil {
			log.Panic(err)
		}
	}
	// Output:
	// "starting" <nil>
	// "10.0.0.7" <nil>
	// "" <nil>
}
