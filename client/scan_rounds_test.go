package client_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

func TestAScanOfOnePageIsValidatedOnlyAfterAChange(t *testing.T) {
	f := newFake(t, 2)
	db, other, ctx, seen := f.open(), f.open(), within(t, patience), f.requests(0)
	first, second := f.keyAt(0, "ka"), f.keyAt(1, "kb")
	put(t, other, first)
	for _, step := range []struct {
		name              string
		change            func() error
		keys, validations int
	}{
		{"the first scan", func() error { return nil }, 1, 1},
		{"no change", func() error { return nil }, 1, 0},
		{"a key outside", func() error { return other.Put(ctx, "z", nil) }, 1, 0},
		{"a new key", func() error { return other.Put(ctx, second, nil) }, 2, 1},
		{"a new leader", func() error { f.elect(1); return nil }, 2, 0},
		{"a delete", func() error { return other.Delete(ctx, second) }, 1, 1},
		{"no change again", func() error { return nil }, 1, 0},
	} {
		if err := step.change(); err != nil {
			t.Fatal(err)
		}
		before := seen()[wire.KindValidate]
		pairs, err := db.Scan(ctx, client.ScanOptions{Prefix: "k", Limit: 10})
		if n := seen()[wire.KindValidate] - before; err != nil || len(pairs) != step.keys || min(n, 1) != step.validations {
			t.Errorf("%s: %d keys and %d validations, %v", step.name, len(pairs), n, err)
		}
	}
}

// misplacedValidation returns a transaction with a scan of one shard that is validated without
// need, or that lacks its validation.
func misplacedValidation(t *testing.T) string {
	scan := func(ctx context.Context, tx *client.Txn, prefix string, each func()) {
		for _, err := range tx.Scan(ctx, client.ScanOptions{Prefix: prefix}) {
			if err != nil {
				t.Fatal(err)
			}
			each()
		}
	}
	f := newFake(t, 1)
	db, ctx := f.open(), within(t, patience)
	keys := []string{"a1", "a2"}
	for i := range 200 {
		keys = append(keys, fmt.Sprint("b", i))
	}
	put(t, db, keys...)
	for _, c := range []struct {
		name      string
		view      func(*client.Txn)
		validated bool
	}{
		{"one page", func(tx *client.Txn) { scan(ctx, tx, "a", func() {}) }, false},
		{"an empty page", func(tx *client.Txn) { scan(ctx, tx, "c", func() {}) }, false},
		{"two pages", func(tx *client.Txn) { scan(ctx, tx, "b", func() {}) }, true},
		{"two scans", func(tx *client.Txn) { scan(ctx, tx, "a", func() {}); scan(ctx, tx, "c", func() {}) }, true},
		{"a read before", func(tx *client.Txn) { _, _ = tx.Get(ctx, "b1"); scan(ctx, tx, "a", func() {}) }, true},
		{"a read in the loop", func(tx *client.Txn) { scan(ctx, tx, "a", func() { _, _ = tx.Get(ctx, "b1") }) }, true},
	} {
		seen := f.requests(0)
		err := db.View(ctx, func(_ context.Context, tx *client.Txn) error { c.view(tx); return nil })
		if got := seen(); err != nil || got[wire.KindValidate] > 0 != c.validated {
			return fmt.Sprintf("%s: asked %v, %v", c.name, got, err)
		}
	}
	err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		var err error
		scan(ctx, tx, "a", func() { err = tx.Put(ctx, "a3", nil) })
		return err
	})
	if _, missing := db.Get(ctx, "a3"); err != nil || missing != nil {
		return fmt.Sprintf("an update that scans one page: %v, %v", err, missing)
	}
	return ""
}

func TestOnlyASinglePageNeedsNoValidation(t *testing.T) {
	if wrong := misplacedValidation(t); wrong != "" {
		t.Error(wrong)
	}
}

// Each shard is first asked for its share of a limit. One that has all keys is asked again, and
// its pages are validated.
func TestAScanWithALimitAsksForShares(t *testing.T) {
	const limit = 100
	f := newFake(t, 4)
	db, ctx := f.open(), within(t, patience)
	var keys []string
	for i := range limit + 20 {
		keys = append(keys, f.keyAt(0, fmt.Sprintf("k%03d-", i)))
	}
	put(t, db, keys...)
	for _, reverse := range []bool{false, true} {
		seen := f.requests(0)
		pairs, err := db.Scan(ctx, client.ScanOptions{Prefix: "k", Limit: limit, Reverse: reverse})
		if err != nil || !slices.EqualFunc(pairs, keys[:limit], func(p client.Pair, key string) bool { return p.Key == key }) {
			t.Errorf("reverse %v: %v, %v", reverse, pairs, err)
		}
		if got := seen(); got[wire.KindScan] < 2 || got[wire.KindValidate] == 0 {
			t.Errorf("reverse %v: asked %v", reverse, got)
		}
		slices.Reverse(keys)
	}
}
