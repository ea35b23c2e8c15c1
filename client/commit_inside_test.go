package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

func TestAFunctionThatEndsItsTransaction(t *testing.T) {
	type end = func(ctx context.Context, tx *client.Txn) error
	afterCommit := func(then end) end {
		return func(ctx context.Context, tx *client.Txn) error {
			if err := tx.Commit(ctx); err != nil {
				return err
			}
			return then(ctx, tx)
		}
	}
	for _, c := range []struct {
		name    string
		end     end
		want    []error
		applied bool
	}{
		{"it returns the result of Commit", func(ctx context.Context, tx *client.Txn) error { return tx.Commit(ctx) }, []error{nil}, true},
		{"it ignores the result of Commit", func(ctx context.Context, tx *client.Txn) error { _ = tx.Commit(ctx); return nil }, []error{nil}, true},
		{"it fails afterwards", afterCommit(func(context.Context, *client.Txn) error { return errOwn }), []error{errOwn, client.ErrTxnDone}, true},
		{"its context ends afterwards", afterCommit(func(ctx context.Context, _ *client.Txn) error {
			<-ctx.Done()
			return ctx.Err()
		}), []error{context.DeadlineExceeded, client.ErrTxnDone}, true},
		{"it writes afterwards", afterCommit(func(ctx context.Context, tx *client.Txn) error {
			_ = tx.Put(ctx, "late", nil)
			return nil
		}), []error{client.ErrTxnDone}, true},
		{"it rolls back", func(_ context.Context, tx *client.Txn) error { tx.Rollback(); return nil }, []error{client.ErrTxnDone}, false},
		{"it rolls back and fails", func(_ context.Context, tx *client.Txn) error { tx.Rollback(); return errOwn }, []error{errOwn}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			db, runs := newFake(t, 2).open(), 0
			err := db.Update(within(t, time.Second), func(ctx context.Context, tx *client.Txn) error {
				must(t, errors.Join(second(tx.GetAll(ctx, "read")), tx.Add(ctx, "n", 1)))
				if runs++; runs == 1 { // the first commit meets a conflict
					must(t, db.Put(ctx, "read", nil))
				}
				return c.end(ctx, tx)
			})
			for _, want := range c.want {
				if !errors.Is(err, want) {
					t.Errorf("%s: %v, want %v", c.name, err, want)
				}
			}
			if err != nil && strings.Contains(err.Error(), "have taken effect") != c.applied {
				t.Errorf("%s: the error misleads: %v", c.name, err)
			}
			if n, _ := db.Get(within(t, patience), "n"); (string(n) == "1") != c.applied {
				t.Errorf("%s: the sum is %q after %d runs", c.name, n, runs)
			}
		})
	}
}

func TestAFunctionCannotHideAnUnknownOutcome(t *testing.T) {
	for _, own := range []error{nil, errOwn} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t, 1)
			db := f.open()
			f.lose(0, wire.KindTxnReply)
			err := db.Update(within(t, time.Second), func(ctx context.Context, tx *client.Txn) error {
				_ = errors.Join(tx.Put(ctx, "k", nil), tx.Commit(ctx))
				return own
			})
			if !errors.Is(err, client.ErrOutcomeUnknown) || own != nil && !errors.Is(err, own) {
				t.Errorf("the function has returned %v: %v", own, err)
			}
		})
	}
}

func TestAScanThatCannotBeginFailsTheCommit(t *testing.T) {
	db := newFake(t, 1).open()
	err := db.Update(within(t, patience), func(ctx context.Context, tx *client.Txn) error {
		_ = firstError(tx.Scan(ctx, client.ScanOptions{Prefix: strings.Repeat("p", 1<<20)}))
		return tx.Put(ctx, "found nothing", nil)
	})
	if !errors.Is(err, client.ErrTooLarge) {
		t.Error(err)
	}
}
