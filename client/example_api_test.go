package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/local"
)

// exampleCluster starts a cluster in this process and returns a client of it. Programs call
// client.Open instead, and tests anodetest.Start.
func exampleCluster() (db *client.Client, stop func()) {
	ctx := context.Background()
	cluster, err := local.Start(ctx, local.Config{Nodes: 3, Shards: 2})
	if err != nil {
		log.Fatal(err)
	}
	db, err = client.Open(ctx, client.Config{Servers: cluster.Servers(), Key: cluster.ClientKey()})
	if err != nil {
		log.Fatal(err)
	}
	return db, func() { _ = db.Close(); cluster.Stop() }
}

// exampleServers returns the servers of a cluster without keys.
func exampleServers() (servers []string, stop func()) {
	cluster, err := local.Start(context.Background(), local.Config{Nodes: 3, Shards: 2, Open: true})
	if err != nil {
		log.Fatal(err)
	}
	return cluster.Servers(), cluster.Stop
}

func ExampleClient_Get() {
	db, stop := exampleCluster() // client.Open
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	if err := db.Put(ctx, "greeting", []byte("hello")); err != nil {
		log.Print(err)
		return
	}
	v, err := db.Get(ctx, "greeting")
	fmt.Printf("%s %v\n", v, err)
	_, err = db.Get(ctx, "farewell")
	fmt.Println(errors.Is(err, client.ErrNotFound))
	// Output:
	// hello <nil>
	// true
}

func ExampleUpdateValue() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	next := func(ctx context.Context, tx *client.Txn) (int, error) {
		v, err := tx.Get(ctx, "tickets")
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return 0, err
		}
		n, _ := strconv.Atoi(string(v))
		return n + 1, tx.Put(ctx, "tickets", []byte(strconv.Itoa(n+1)))
	}
	for range 3 {
		ticket, err := client.UpdateValue(ctx, db, next, client.Attempts(100), client.Priority(client.High))
		fmt.Println(ticket, err)
	}
	// Output:
	// 1 <nil>
	// 2 <nil>
	// 3 <nil>
}

func ExampleClient_GetMulti() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	if err := db.Put(ctx, "a", []byte("1")); err != nil {
		log.Print(err)
		return
	}
	values, err := db.GetMulti(ctx, "a", "b")
	fmt.Printf("%s, %v, %v\n", values[0], values[1] == nil, err)
	// Output: 1, true, <nil>
}

func ExampleClient_CompareAndSwap() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	fmt.Println(db.CompareAndSwap(ctx, "lock", nil, []byte("me")))      // take the free lock
	fmt.Println(db.CompareAndSwap(ctx, "lock", nil, []byte("another"))) // it is taken
	fmt.Println(db.CompareAndSwap(ctx, "lock", []byte("me"), nil))      // release it
	// Output:
	// true <nil>
	// false <nil>
	// true <nil>
}

func ExampleClient_Add() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	fmt.Println(db.Add(ctx, "visits", 1))
	fmt.Println(db.Add(ctx, "visits", 1))
	// Output:
	// 1 <nil>
	// 2 <nil>
}

// An order gets a number, and no order is counted twice.
func ExampleTxn_Add() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	for range 2 {
		var order *client.Txn
		err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			order = tx
			if err := tx.PutIfAbsent(ctx, "order/7f3a", []byte("two books")); err != nil {
				return err
			}
			return tx.Add(ctx, "orders", 1)
		})
		fmt.Println(order.Sum("orders"), errors.Is(err, client.ErrConditionFailed))
	}
	// Output:
	// 1 false
	// 0 true
}

func ExampleTxn_Scan() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	for _, user := range []string{"user/ann", "user/bob", "user/cyd", "admin/eve"} {
		if err := db.Put(ctx, user, []byte(user[len(user)-3:])); err != nil {
			log.Print(err)
			return
		}
	}
	err := db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
		for pair, err := range tx.Scan(ctx, client.ScanOptions{Prefix: "user/", Reverse: true, Limit: 2}) {
			if err != nil {
				return err
			}
			fmt.Printf("%s = %s\n", pair.Key, pair.Value)
		}
		return nil
	})
	fmt.Println(err)
	// Output:
	// user/cyd = cyd
	// user/bob = bob
	// <nil>
}

func ExampleStaleness() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	if err := db.Put(ctx, "stock", []byte("12")); err != nil {
		log.Print(err)
		return
	}
	// A view of the past shows the key only when the write is old enough.
	var stock []byte
	err := client.ErrNotFound
	for errors.Is(err, client.ErrNotFound) {
		time.Sleep(100 * time.Millisecond)
		err = db.View(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
			stock, err = tx.Get(ctx, "stock")
			return err
		}, client.Staleness(time.Second))
	}
	fmt.Printf("a moment ago: %s\n", stock)
	fmt.Println(err)
	// Output:
	// a moment ago: 12
	// <nil>
}
