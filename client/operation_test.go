package client_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

func TestOperationsOfOneKey(t *testing.T) {
	f := newFake(t, 3)
	db, ctx := f.open(), within(t, patience)
	for _, want := range []int64{5, 10} {
		if sum, err := db.Add(ctx, "n", 5); sum != want || err != nil {
			t.Errorf("the sum is %d, want %d: %v", sum, want, err)
		}
	}
	if _, err := db.Add(ctx, "n", math.MaxInt64); !errors.Is(err, client.ErrTooLarge) {
		t.Errorf("a sum of more than 64 bits: %v", err)
	}
	must(t, db.Append(ctx, "text", []byte("one")))
	must(t, db.Append(ctx, "text", []byte(" two")))
	if _, err := db.Add(ctx, "text", 1); !errors.Is(err, client.ErrNotNumber) || !strings.HasPrefix(err.Error(), `anode: add "text"`) {
		t.Errorf("a sum of a text: %v", err)
	}
	for i, want := range []bool{true, false} {
		if stored, err := db.PutIfAbsent(ctx, "once", []byte(fmt.Sprint(i))); stored != want || err != nil {
			t.Errorf("put %d: %v, %v", i, stored, err)
		}
	}
	for key, want := range map[string]string{"n": "10", "text": "one two", "once": "0"} {
		if v, err := db.Get(ctx, key); string(v) != want || err != nil {
			t.Errorf("%s is %q, want %q: %v", key, v, want, err)
		}
	}
	for what, err := range map[string]error{
		"add": second(db.Add(ctx, "", 1)), "append": db.Append(ctx, "", nil), "put": second(db.PutIfAbsent(ctx, "", nil)),
	} {
		if !errors.Is(err, client.ErrInvalid) {
			t.Errorf("%s without a key: %v", what, err)
		}
	}
}

// All operations of a transaction take effect or none, on whichever shards they are.
func TestOperationsOfATransaction(t *testing.T) {
	f := newFake(t, 3)
	db, ctx := f.open(), within(t, patience)
	order := func(name string) error {
		return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return errors.Join(tx.PutIfAbsent(ctx, f.keyAt(0, name), []byte("order")), tx.Add(ctx, f.keyAt(1, "orders"), 1),
				tx.Append(ctx, f.keyAt(2, "names"), []byte(name)))
		})
	}
	must(t, order("a"))
	must(t, order("b"))
	if err := order("a"); !errors.Is(err, client.ErrConditionFailed) {
		t.Errorf("the same order again: %v", err)
	}
	tx := db.Begin()
	wantValue(t, tx, f.keyAt(1, "orders"), "2")
	wantValue(t, tx, f.keyAt(2, "names"), "ab")
	must(t, tx.CompareAndSwap(ctx, f.keyAt(1, "orders"), []byte("2"), nil))
	must(t, tx.Commit(ctx))
	if _, err := db.Get(ctx, f.keyAt(1, "orders")); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("a swapped key: %v", err)
	}
}

// A transaction sees what its operations come to, also if it combines them.
func TestATransactionReadsItsOperations(t *testing.T) {
	f := newFake(t, 3)
	db, ctx := f.open(), within(t, patience)
	must(t, db.Put(ctx, "n", []byte("40")))
	must(t, db.Put(ctx, "text", []byte("a")))
	must(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		must(t, tx.Add(ctx, "n", 1))
		must(t, tx.Add(ctx, "n", 1))
		wantValue(t, tx, "n", "42")
		must(t, tx.Append(ctx, "n", []byte("0")))
		wantValue(t, tx, "n", "420")
		must(t, tx.PutIfAbsent(ctx, "new", []byte("1")))
		wantValue(t, tx, "new", "1")
		must(t, tx.Add(ctx, "new", 1))
		must(t, tx.Append(ctx, "text", []byte("b")))
		var all []string
		for pair, err := range tx.Scan(ctx, client.ScanOptions{}) {
			must(t, err)
			all = append(all, pair.Key+"="+string(pair.Value))
		}
		if got := strings.Join(all, " "); got != "n=420 new=2 text=ab" {
			t.Errorf("a scan returns %s", got)
		}
		return nil
	}))
	for key, want := range map[string]string{"n": "420", "new": "2", "text": "ab"} {
		if v, err := db.Get(ctx, key); string(v) != want || err != nil {
			t.Errorf("%s is %q, want %q: %v", key, v, want, err)
		}
	}
	err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		must(t, tx.Put(ctx, "n", []byte("many")))
		_ = tx.Add(ctx, "n", 1)
		return nil
	})
	if !errors.Is(err, client.ErrNotNumber) {
		t.Errorf("the commit after an addition that failed: %v", err)
	}
}

// Operations meet no conflicts. One that fails because of an outdated read is a conflict.
func TestOperationsAndConflicts(t *testing.T) {
	f := newFake(t, 3)
	db, ctx := f.open(), within(t, patience)
	counter, lock := f.keyAt(0, "n"), f.keyAt(1, "lock")
	tx := db.Begin()
	must(t, tx.Add(ctx, counter, 1))
	must(t, second(db.Add(ctx, counter, 1)))
	must(t, tx.Commit(ctx))

	runs := 0
	must(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		owner, err := tx.Get(ctx, counter)
		if err != nil {
			return err
		}
		if runs++; runs == 1 {
			must(t, second(db.Add(ctx, counter, 1)))
			must(t, db.Put(ctx, lock, []byte("3")))
		}
		return tx.CompareAndSwap(ctx, lock, owner, nil)
	}))
	if runs != 2 {
		t.Errorf("it ran %d times", runs)
	}
}

// Answers are lost, so that requests are retransmitted. Each addition counts once, and returns a
// number that no other one returns.
func TestAdditionsAreExactlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 1)
		f.on(0, func(g *fakeShard) {
			g.mute = func(k wire.Kind) bool { return k == wire.KindTxnReply && rand.IntN(3) == 0 }
		})
		db, ctx := f.open(), within(t, patience)
		const callers, each = 8, 20
		seen := make([]bool, callers*each+1)
		sums := make(chan int64, callers*each)
		var all errgroup.Group
		for range callers {
			all.Go(func() error {
				for range each {
					sum, err := db.Add(ctx, "n", 1)
					if err != nil {
						return err
					}
					sums <- sum
				}
				return nil
			})
		}
		must(t, all.Wait())
		close(sums)
		for sum := range sums {
			if sum < 1 || sum > callers*each || seen[sum] {
				t.Fatalf("the sum %d is returned twice, or too large", sum)
			}
			seen[sum] = true
		}
		if v, err := db.Get(ctx, "n"); string(v) != strconv.Itoa(callers*each) || err != nil {
			t.Errorf("%s, %v", v, err)
		}
	})
}
