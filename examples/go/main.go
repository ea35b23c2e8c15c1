// This program is the example of the README. It needs `anode demo --listen 127.0.0.1:7000`.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"
	"time"

	"github.com/anodekv/anode/client"
)

func main() {
	if err := run("127.0.0.1:7000"); err != nil {
		log.Fatal(err)
	}
}

func run(servers ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	db, err := client.Open(ctx, client.Config{Servers: servers})
	if err != nil {
		return err
	}
	defer db.Close()
	if err := db.Put(ctx, "alice", []byte("500")); err != nil {
		return err
	}

	// Move 100 from alice to bob. The two keys can be on different shards.
	err = db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		accounts, err := tx.GetAll(ctx, "alice", "bob")
		if err != nil {
			return err
		}
		alice, bob := cents(accounts[0]), cents(accounts[1])
		if alice < 100 {
			return errors.New("alice has too little")
		}
		if err := tx.Put(ctx, "alice", strconv.AppendInt(nil, alice-100, 10)); err != nil {
			return err
		}
		return tx.Put(ctx, "bob", strconv.AppendInt(nil, bob+100, 10))
	})
	if err != nil {
		return err
	}

	accounts, err := db.GetMulti(ctx, "alice", "bob")
	if err != nil {
		return err
	}
	fmt.Println("alice", cents(accounts[0]), "bob", cents(accounts[1]))
	return nil
}

// cents decodes the balance of an account. It is decimal text, so Add works on it, too. An account
// that does not exist is empty.
func cents(account []byte) int64 {
	n, _ := strconv.ParseInt(string(account), 10, 64)
	return n
}
