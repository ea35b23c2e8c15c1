package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/anodekv/anode/client"
)

// Handle each commit once, also if the program restarts in between.
func ExampleClient_Watch() {
	db, stop := exampleCluster() // client.Open
	defer stop()
	ctx := context.Background()
	now, err := db.Stamp(ctx)
	if err = errors.Join(err, db.Put(ctx, "order/1", []byte("new")), db.Put(ctx, "order/1", []byte("paid"))); err != nil {
		log.Print(err)
		return
	}

	saved := now.String() // for example in a file
	for range 2 {
		after, err := client.ParseStamp(saved)
		if err != nil {
			log.Print(err)
			return
		}
		for commit, err := range db.Watch(ctx, client.WatchOptions{Prefix: "order/", After: after}) {
			if err != nil {
				log.Print(err)
				return
			}
			for _, change := range commit.Changes {
				fmt.Printf("%s is %s\n", change.Key, change.Value)
			}
			saved = commit.Stamp.String()
			break // the program stops
		}
	}
	// Output:
	// order/1 is new
	// order/1 is paid
}

// Keep a copy of some keys in memory.
func ExampleClient_Follow() {
	db, stop := exampleCluster() // client.Open
	defer stop()
	ctx := context.Background()
	if err := db.Put(ctx, "config/theme", []byte("dark")); err != nil {
		log.Print(err)
		return
	}

	config := map[string]string{}
	for commit, err := range db.Follow(ctx, client.WatchOptions{Prefix: "config/"}) {
		if err != nil {
			log.Print(err)
			return
		}
		if commit.Reset {
			clear(config)
		}
		for _, change := range commit.Changes {
			if change.Deleted {
				delete(config, change.Key)
			} else {
				config[change.Key] = string(change.Value)
			}
		}
		fmt.Println(config)
		if len(config) == 0 || db.Delete(ctx, "config/theme") != nil { // as another program would
			break
		}
	}
	// Output:
	// map[config/theme:dark]
	// map[]
}

// Take a lock with a fencing token. Whatever the lock protects refuses older tokens.
func ExampleStampTo() {
	db, stop := exampleCluster() // client.Open
	defer stop()
	ctx := context.Background()

	var tokens [2]client.Stamp
	for i := range tokens {
		err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return tx.PutIfAbsent(ctx, "lock", []byte("taken"))
		}, client.StampTo(&tokens[i]))
		if err = errors.Join(err, db.Delete(ctx, "lock")); err != nil {
			log.Print(err)
			return
		}
	}
	fmt.Println("the second token is newer:", tokens[1].Compare(tokens[0]) > 0)
	// Output: the second token is newer: true
}
