// This program stands in the election "job" with the name in its argument. When it is elected, it
// appends that name to the key "terms", and leads until the key "resign" has the name.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/lock"
)

func main() {
	ctx, name := context.Background(), os.Args[1]
	key, _, err := client.ReadKeyFile(os.Getenv("ANODE_KEY_FILE"))
	if err != nil {
		log.Fatal(err)
	}
	db, err := client.Open(ctx, client.Config{Servers: strings.Split(os.Getenv("ANODE_SERVERS"), ","), Key: key})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	if name == "who" {
		leader, _ := lock.Leader(ctx, db, "job")
		fmt.Print(leader)
		return
	}
	err = lock.Lead(ctx, db, "job", name, time.Hour, func(ctx context.Context, held *lock.Lock) error {
		err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			if err := held.Guard(ctx, tx); err != nil {
				return err
			}
			return tx.Append(ctx, "terms", []byte(name))
		})
		for err == nil {
			if resign, _ := db.Get(ctx, "resign"); string(resign) == name {
				break
			}
			time.Sleep(20 * time.Millisecond)
		}
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}
