package client_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/anodekv/anode/client"
)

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
