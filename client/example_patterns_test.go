package client_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/anodekv/anode/client"
)

// The parts of a counter spread its additions over all shards.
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

// A transfer that must not overdraw needs no read.
func ExampleTxn_AddWithin() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	fmt.Println(db.Add(ctx, "bank", 150))
	for range 2 {
		err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return errors.Join(tx.AddWithin(ctx, "bank", -100, 0, math.MaxInt64), tx.Add(ctx, "bob", 100))
		})
		fmt.Println("too little:", errors.Is(err, client.ErrConditionFailed))
	}
	// Output:
	// 150 <nil>
	// too little: false
	// too little: true
}

// A quota expires, and counts only what it grants. AddExpiring must come first, because it sets an
// expiry only if it creates the key.
func Example_quota() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	// spend takes n from a quota of 100 an hour. If that is too much, it takes nothing.
	spend := func(n int64) error {
		return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return errors.Join(
				tx.AddExpiring(ctx, "quota/ann", 0, client.WithTTL(time.Hour)),
				tx.AddWithin(ctx, "quota/ann", n, 0, 100),
			)
		})
	}
	fmt.Println(spend(60), errors.Is(spend(60), client.ErrConditionFailed), spend(40))

	used, err := db.Get(ctx, "quota/ann")
	fmt.Println("used:", string(used), err)
	expiry, err := client.ViewValue(ctx, db, func(ctx context.Context, tx *client.Txn) (time.Time, error) {
		return tx.Expires(ctx, "quota/ann")
	})
	fmt.Println("expires:", !expiry.IsZero(), err)
	// Output:
	// <nil> true <nil>
	// used: 100 <nil>
	// expires: true <nil>
}

// Each transaction needs the next number for the name of a key.
func ExamplePipelined() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	fmt.Println(db.Put(ctx, "last-ticket", []byte("41")))
	err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		last, err := tx.Get(ctx, "last-ticket")
		if err != nil {
			return err
		}
		n, _ := strconv.Atoi(string(last))
		next := strconv.Itoa(n + 1)
		return errors.Join(tx.Put(ctx, "last-ticket", []byte(next)), tx.Put(ctx, "ticket/"+next, nil))
	}, client.Pipelined())
	tickets, _ := db.Scan(ctx, client.ScanOptions{Prefix: "ticket/"})
	fmt.Println(tickets[0].Key, err)
	// Output:
	// <nil>
	// ticket/42 <nil>
}

// A payment that is retried takes effect once, and says that it is paid.
func Example_idempotentPayment() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	pay := func(order, account string, amount int64) string {
		err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return errors.Join(tx.PutIfAbsent(ctx, "paid/"+order, nil), tx.AddWithin(ctx, account, -amount, 0, math.MaxInt64))
		})
		failed, _ := errors.AsType[*client.Error](err)
		switch {
		case err == nil:
			return "paid"
		case !errors.Is(err, client.ErrConditionFailed):
			return "try again"
		case failed.Key == account:
			return "declined"
		}
		return "paid before"
	}
	fmt.Println(db.Add(ctx, "acct/7", 100))
	for _, order := range []string{"1", "1", "2"} {
		fmt.Println(order, pay(order, "acct/7", 80))
	}
	// Output:
	// 100 <nil>
	// 1 paid
	// 1 paid before
	// 2 declined
}
