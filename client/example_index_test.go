package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/anodekv/anode/client"
)

type customer struct{ Email, City string }

// saveCustomer writes a customer and both index entries, and deletes the entries of the old record.
// It returns ErrConditionFailed if another customer has the email address.
func saveCustomer(ctx context.Context, db *client.Client, shop, id string, c customer) error {
	record, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		found, err := tx.GetAll(ctx, shop+"customer/"+id)
		if err != nil {
			return err
		}
		if found[0] != nil {
			var old customer
			if err := json.Unmarshal(found[0], &old); err != nil {
				return err
			}
			if err := errors.Join(
				tx.Delete(ctx, shop+"email/"+old.Email),
				tx.Delete(ctx, shop+"city/"+old.City+"/"+id),
			); err != nil {
				return err
			}
		}
		return errors.Join(
			tx.Put(ctx, shop+"customer/"+id, record),
			tx.PutIfAbsent(ctx, shop+"email/"+c.Email, []byte(id)),
			tx.Put(ctx, shop+"city/"+c.City+"/"+id, []byte(id)),
		)
	})
}

// customersIn returns the records of the customers in a city, as they were at one moment.
func customersIn(ctx context.Context, db *client.Client, shop, city string) ([][]byte, error) {
	return client.ViewValue(ctx, db, func(ctx context.Context, tx *client.Txn) ([][]byte, error) {
		var keys []string
		for entry, err := range tx.Scan(ctx, client.ScanOptions{Prefix: shop + "city/" + city + "/"}) {
			if err != nil {
				return nil, err
			}
			keys = append(keys, shop+"customer/"+string(entry.Value))
		}
		return tx.GetAll(ctx, keys...)
	})
}

// A unique secondary index, and one with several records for a value. The same code works within
// one shard, with a hash tag, and across shards.
func Example_secondaryIndex() {
	db, stop := exampleCluster()
	defer stop()
	ctx := context.Background()

	for _, shop := range []string{"{acme}", "acme/"} {
		fmt.Println(
			saveCustomer(ctx, db, shop, "1", customer{"ann@example.com", "Oslo"}),
			saveCustomer(ctx, db, shop, "1", customer{"ann@example.com", "Rome"}), // she moves
		)
		err := saveCustomer(ctx, db, shop, "2", customer{"ann@example.com", "Oslo"})
		fmt.Println("address taken:", errors.Is(err, client.ErrConditionFailed))
		for _, city := range []string{"Oslo", "Rome"} {
			records, err := customersIn(ctx, db, shop, city)
			fmt.Printf("%s %s %v\n", city, records, err)
		}
	}
	// Output:
	// <nil> <nil>
	// address taken: true
	// Oslo [] <nil>
	// Rome [{"Email":"ann@example.com","City":"Rome"}] <nil>
	// <nil> <nil>
	// address taken: true
	// Oslo [] <nil>
	// Rome [{"Email":"ann@example.com","City":"Rome"}] <nil>
}
