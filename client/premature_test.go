package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
)

func TestAResultBeforeTheCommitFailsTheTransaction(t *testing.T) {
	db, ctx := newFake(t, 2).open(), within(t, patience)
	var stamp client.Stamp
	for name, use := range map[string]func(*client.Txn) any{
		"Sum":     func(tx *client.Txn) any { return tx.Sum("orders") },
		"String":  func(*client.Txn) any { return stamp },
		"Time":    func(*client.Txn) any { return stamp.Time() },
		"Compare": func(*client.Txn) any { return client.Stamp{}.Compare(stamp) },
		"JSON":    func(*client.Txn) any { return second(json.Marshal(stamp)) },
	} {
		for _, commits := range []bool{false, true} {
			err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				must(t, errors.Join(tx.Add(ctx, "orders", 1), tx.Put(ctx, fmt.Sprint("order/", use(tx)), nil)))
				if commits {
					return tx.Commit(ctx)
				}
				return nil
			}, client.StampTo(&stamp))
			if !errors.Is(err, client.ErrInvalid) || !strings.Contains(err.Error(), "before the commit") || stamp != (client.Stamp{}) {
				t.Errorf("%s: %v, with the stamp %v", name, err, stamp)
			}
		}
	}
	tx := db.Begin()
	must(t, errors.Join(tx.Add(ctx, "orders", 1), tx.Put(ctx, fmt.Sprint("order/", tx.Sum("orders")), nil)))
	if err := errors.Join(tx.Fork().Commit(ctx), tx.Commit(ctx)); !errors.Is(err, client.ErrInvalid) {
		t.Error(err)
	}
	wantCount(t, db, "order", 0)
}

// The error advises to read the sum, or to ask for the results after the commit.
func TestResultsAsAdvised(t *testing.T) {
	db, ctx := newFake(t, 2).open(), within(t, patience)
	for i := range int64(10) {
		var stamp client.Stamp
		must(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			must(t, tx.Add(ctx, "orders", 1))
			sum, err := tx.Get(ctx, "orders")
			if err := errors.Join(err, tx.Put(ctx, "order/"+string(sum), nil), tx.Commit(ctx)); err != nil {
				return err
			}
			if tx.Sum("orders") != i+1 || string(sum) != strconv.FormatInt(i+1, 10) || stamp.String() == "" {
				t.Errorf("order %d has the sums %s and %d, and the stamp %q", i+1, sum, tx.Sum("orders"), stamp)
			}
			return nil
		}, client.StampTo(&stamp)))
	}
	wantCount(t, db, "order/", 10)
}
