package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"

	"github.com/anodekv/anode/client"
)

// Transfer money between two accounts. The accounts may be on different shards.
func Example() {
	ctx := context.Background()
	servers, stop := exampleServers() // such as 127.0.0.1:7000
	defer stop()
	db, err := client.Open(ctx, client.Config{Servers: servers})
	if err != nil {
		log.Print(err)
		return
	}
	defer db.Close()
	if err := db.Put(ctx, "alice", []byte("500")); err != nil {
		log.Print(err)
		return
	}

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
		log.Print(err)
		return
	}
	accounts, err := db.GetMulti(ctx, "alice", "bob")
	if err != nil {
		log.Print(err)
		return
	}
	fmt.Println("alice", cents(accounts[0]), "bob", cents(accounts[1]))
	// Output: alice 400 bob 100
}

// cents decodes the balance of an account. It is decimal text, so Add works on it, too. An account
// that does not exist is empty.
func cents(account []byte) int64 {
	n, _ := strconv.ParseInt(string(account), 10, 64)
	return n
}
