package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/internal/large"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

func TestHoldValidatesWhatItHasNotLocked(t *testing.T) {
	f, ctx := newFake(t, 3), within(t, time.Minute)
	db := f.open()
	a, b, other, far := f.keyAt(0, "a"), f.keyAt(1, "b"), f.keyAt(0, "other"), f.keyAt(2, "far")
	earlier := db.Begin()
	if _, err := earlier.GetAll(ctx, a, b); errors.Join(err, db.Put(ctx, other, []byte("0")), db.Put(ctx, far, []byte("0"))) != nil {
		t.Fatal("no keys", err)
	}
	for _, c := range []struct {
		read, changed string
		want          error
	}{{a, a, nil}, {other, b, nil}, {other, other, client.ErrConflict}, {far, a, client.ErrConflict}, {"", a, large.ErrUnheld}} {
		err := db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
			err := errors.Join(large.Hold(ctx, tx, earlier, func(string) bool { return false }), db.Put(ctx, c.changed, []byte("1")))
			if c.read == "" {
				tx.Scan(ctx, client.ScanOptions{})(func(client.Pair, error) bool { return false })
				return err
			}
			values, failed := tx.GetAll(ctx, c.read)
			if failed == nil && string(values[0]) == "1" {
				t.Errorf("%s has a later value", c.read)
			}
			return errors.Join(err, failed)
		}, client.Attempts(1))
		if !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestALargeValueNamesItsLevel(t *testing.T) {
	err := newFakeAt(t, 1, twopc.LargeLevel-1).open().Put(within(t, time.Minute), "k", make([]byte, txn.BasicValueBytes+1))
	if _, ok := errors.AsType[*txn.LimitError](err); !ok || !errors.Is(err, client.ErrTooLarge) || !strings.Contains(err.Error(), "level 11") {
		t.Error(err)
	}
}

func TestAScanSortsManyOwnWrites(t *testing.T) {
	const n = 3500
	tx, ctx := newFake(t, 1).open().Begin(), within(t, time.Minute)
	for i := range n {
		_ = tx.Put(ctx, fmt.Sprint(i*37%n), []byte("v"))
	}
	for _, reverse := range []bool{false, true} {
		var keys []string
		for pair, err := range tx.Scan(ctx, client.ScanOptions{Reverse: reverse}) {
			if err != nil {
				t.Fatal(err)
			}
			keys = append(keys, pair.Key)
		}
		if reverse {
			slices.Reverse(keys)
		}
		if len(keys) != n || !slices.IsSorted(keys) {
			t.Errorf("%d keys, reverse %v", len(keys), reverse)
		}
	}
}
