package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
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
	for i := range 700 {
		keys = append(keys, fmt.Sprint("d", i))
	}
	put(t, db, keys...)
	for _, c := range []struct {
		name      string
		view      func(*client.Txn)
		validated bool
	}{
		{"one page", func(tx *client.Txn) { scan(ctx, tx, "a", func() {}) }, false},
		{"an empty page", func(tx *client.Txn) { scan(ctx, tx, "c", func() {}) }, false},
		{"two pages", func(tx *client.Txn) { scan(ctx, tx, "b", func() {}) }, false},
		{"three pages", func(tx *client.Txn) { scan(ctx, tx, "d", func() {}) }, true},
		{"two scans", func(tx *client.Txn) { scan(ctx, tx, "a", func() {}); scan(ctx, tx, "c", func() {}) }, false},
		{"a read before", func(tx *client.Txn) { _, _ = tx.Get(ctx, "b1"); scan(ctx, tx, "a", func() {}) }, false},
		{"a read in the loop", func(tx *client.Txn) { scan(ctx, tx, "a", func() { _, _ = tx.Get(ctx, "b1") }) }, false},
		{"three reads before", func(tx *client.Txn) { _ = inSteps("b1", "b2", "b3")(ctx, tx); scan(ctx, tx, "a", func() {}) }, true},
	} {
		seen := f.requests(0)
		err := db.View(ctx, func(_ context.Context, tx *client.Txn) error { c.view(tx); return nil })
		if got := seen(); err != nil || got[wire.KindValidate] > 0 != c.validated {
			return fmt.Sprintf("%s: asked %v, %v", c.name, got, err)
		}
	}
	err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		scan(ctx, tx, "a", func() {})
		return tx.Put(ctx, "a3", nil)
	})
	if _, missing := db.Get(ctx, "a3"); err != nil || missing != nil {
		return fmt.Sprintf("an update that scans one page: %v, %v", err, missing)
	}
	return ""
}

// missesAChangeBetweenSteps lets two keys change together after a View has read the first one. Each
// step by itself is linearizable.
func missesAChangeBetweenSteps(t *testing.T) string {
	f := newFake(t, 1)
	db, other, ctx := f.open(), f.open(), within(t, patience)
	var between []string // so that the keys are on two pages
	for i := range 200 {
		between = append(between, fmt.Sprint("b", i))
	}
	put(t, db, between...)
	change := func(to string) error {
		return other.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return errors.Join(tx.Put(ctx, "a", []byte(to)), tx.Put(ctx, "c", []byte(to)))
		})
	}
	for _, steps := range []string{"get a,get c", "get a,scan c", "scan a,get c", "scan a,scan c", "scan "} {
		var seen []string
		err := errors.Join(change("old"), errorOf(db.Get(ctx, "a")))
		note := func(key string, value []byte, failed error) {
			if err = errors.Join(err, failed); key == "a" || key == "c" {
				seen = append(seen, string(value))
			}
			if key == "a" && len(seen) == 1 {
				err = errors.Join(err, change("new"))
			}
		}
		failed := db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
			extra.Of(tx).SetUnobserved() // so only the last validation can notice it
			for step := range strings.SplitSeq(steps, ",") {
				if key, gets := strings.CutPrefix(step, "get "); gets {
					value, err := tx.Get(ctx, key)
					note(key, value, err)
					continue
				}
				for pair, err := range tx.Scan(ctx, client.ScanOptions{Prefix: step[len("scan "):]}) {
					note(pair.Key, pair.Value, err)
				}
			}
			return nil
		})
		if got := strings.Join(seen, " "); got != "old new new new" || errors.Join(err, failed) != nil {
			return fmt.Sprintf("%s: has read %s: %v", steps, got, errors.Join(err, failed))
		}
	}
	return ""
}

func TestAFewStepsAreValidatedOnlyAfterAChange(t *testing.T) {
	if wrong := misplacedValidation(t) + missesAChangeBetweenSteps(t); wrong != "" {
		t.Error(wrong)
	}
}

// mergesUnevenShards scans keys of which one shard has far more than its share. The other shards
// have keys before and after those.
func mergesUnevenShards(t *testing.T) string {
	const limit = 100
	f := newFake(t, 4)
	db, ctx := f.open(), within(t, patience)
	keys := []string{f.keyAt(1, "k-")}
	for i := range limit + 20 {
		keys = append(keys, f.keyAt(0, fmt.Sprintf("k%03d-", i)))
	}
	keys = append(keys, f.keyAt(2, "kz"))
	put(t, db, keys...)
	for _, reverse := range []bool{false, true} {
		seen := f.requests(0)
		pairs, err := db.Scan(ctx, client.ScanOptions{Prefix: "k", Limit: limit, Reverse: reverse})
		if err != nil || !slices.EqualFunc(pairs, keys[:limit], func(p client.Pair, key string) bool { return p.Key == key }) {
			return fmt.Sprintf("reverse %v: %v, %v", reverse, pairs, err)
		}
		if got := seen(); got[wire.KindScan] != 2 {
			return fmt.Sprintf("reverse %v: asked %v", reverse, got)
		}
		slices.Reverse(keys)
	}
	return ""
}

// Each shard is first asked for its share of a limit. One that has more is asked for the rest.
func TestAScanWithALimitAsksForShares(t *testing.T) {
	if wrong := mergesUnevenShards(t); wrong != "" {
		t.Error(wrong)
	}
}

// A page says where the next one begins. The scan ends before that, so it does not wait there.
func TestAScanDoesNotAskBeyondItsLimit(t *testing.T) {
	f := newFake(t, 4)
	db, ctx := f.open(), within(t, patience)
	keys := []string{f.keyAt(0, "ka"), f.keyAt(0, "kb"), f.keyAt(0, "kc"), f.keyAt(1, "kd"), f.keyAt(0, "ke")}
	put(t, db, keys...)
	seen := f.requests(0)
	pairs, err := db.Scan(ctx, client.ScanOptions{Prefix: "k", Limit: 4}) // a share is three keys
	if got := seen(); err != nil || len(pairs) != 4 || pairs[3].Key != keys[3] || got[wire.KindScan] != 1 {
		t.Errorf("%v, asked %v, %v", pairs, got, err)
	}
}
