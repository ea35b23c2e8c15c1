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
	"github.com/anodekv/anode/txn"
)

// queryScenarios are by the names of their mutants. The keys "k1" to "k9" exist on two shards, each
// with its name as its value.
var queryScenarios = map[string]func(ctx context.Context, db *client.Client, tx *client.Txn) (wrong string){
	"count-is-not-validated": func(ctx context.Context, db *client.Client, tx *client.Txn) string {
		n, counted, err := extra.Of(tx).CountUntouched(ctx, client.ScanOptions{Start: "k3", End: "k7"})
		if err = errors.Join(err, db.Put(ctx, "k35", nil)); n != 4 || !counted || err != nil {
			return fmt.Sprint("counted ", n, counted, err)
		}
		return wantConflict(tx.Commit(ctx))
	},
	"count-misses-own-write": func(ctx context.Context, _ *client.Client, tx *client.Txn) string {
		err := tx.Put(ctx, "k35", nil)
		return wantNoCount(ctx, tx, err)
	},
	"count-misses-own-delete": func(ctx context.Context, _ *client.Client, tx *client.Txn) string {
		err := tx.Delete(ctx, "k4")
		for _, failed := range tx.Scan(ctx, client.ScanOptions{Prefix: "k"}) { // it drops the key
			err = errors.Join(err, failed)
		}
		return wantNoCount(ctx, tx, err)
	},
	"search-trusts-its-scan": func(ctx context.Context, db *client.Client, tx *client.Txn) string {
		err := errors.Join(db.Put(ctx, "k8", []byte("k2")), tx.Put(ctx, "k2", nil), tx.Put(ctx, "k55", []byte("k2")))
		if got := search(ctx, tx, "k2"); got != "k55 k8" || err != nil {
			return fmt.Sprint("found ", got, err)
		}
		err = db.Put(ctx, "k1", []byte("k2")) // no shard has sent this key
		return wantConflict(errors.Join(err, tx.Commit(ctx)))
	},
}

func wantConflict(err error) string {
	if !errors.Is(err, client.ErrConflict) {
		return fmt.Sprint("the commit returns ", err)
	}
	return ""
}

func wantNoCount(ctx context.Context, tx *client.Txn, before error) string {
	n, counted, err := extra.Of(tx).CountUntouched(ctx, client.ScanOptions{Prefix: "k"})
	if err = errors.Join(before, err); counted || err != nil {
		return fmt.Sprint("counted ", n, err)
	}
	return ""
}

func search(ctx context.Context, tx *client.Txn, value string) string {
	var keys []string
	for key, err := range extra.Of(tx).Search(ctx, client.ScanOptions{Prefix: "k", Limit: 1}, []byte(value)) {
		if err != nil {
			return err.Error()
		}
		keys = append(keys, key)
	}
	return strings.Join(keys, " ")
}

func playQuery(t *testing.T, name string) string {
	db, ctx := newFake(t, 2).open(), within(t, patience)
	for i := 1; i <= 9; i++ {
		key := fmt.Sprint("k", i)
		if err := db.Put(ctx, key, []byte(key)); err != nil {
			t.Fatal(err)
		}
	}
	tx := db.Begin()
	defer tx.Rollback()
	return queryScenarios[name](ctx, db, tx)
}

func TestCountsAndSearchesInATransaction(t *testing.T) {
	for name := range queryScenarios {
		if wrong := playQuery(t, name); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

// The shards cannot look for an empty or a long value.
func TestASearchFindsValuesOfAnyLength(t *testing.T) {
	db, ctx := newFake(t, 2).open(), within(t, patience)
	lengths := []int{0, 1, txn.MaxEqualBytes, txn.MaxEqualBytes + 1}
	for _, n := range slices.Concat(lengths, []int{2}) {
		if err := db.Put(ctx, fmt.Sprint("k", n), make([]byte, n)); err != nil {
			t.Fatal(err)
		}
	}
	tx := db.Begin()
	defer tx.Rollback()
	for _, n := range lengths {
		if got := search(ctx, tx, string(make([]byte, n))); got != fmt.Sprint("k", n) {
			t.Errorf("%d bytes: found %q", n, got)
		}
	}
}

// countsAtOnce returns a count that has locked its range without need, or has not locked it
// although its first pages did not show one instant.
func countsAtOnce(t *testing.T) string {
	f := newFake(t, 2)
	db, other, ctx := f.open(), f.open(), within(t, patience)
	fill := func(prefix string, n int) {
		for ; n > 0; n -= 512 {
			var keys []string
			for k := range min(n, 512) {
				keys = append(keys, fmt.Sprint(prefix, n-k))
			}
			put(t, other, keys...)
		}
	}
	tagged := "{" + f.keyAt(0, "t") + "}"
	for _, step := range []struct {
		name, prefix string
		added, keys  int
		locks        bool
	}{
		{"new keys in two shards", "k", 10, 10, true},
		{"the same again", "k", 0, 10, false},
		{"few new keys in one shard", tagged + "a", 10, 10, false},
		{"many new keys in one shard", tagged + "b", 2 * txn.MaxScanVisits, 2 * txn.MaxScanVisits, true},
		{"the same again", tagged + "b", 0, 2 * txn.MaxScanVisits, false},
	} {
		fill(step.prefix, step.added)
		seen := f.requests(0)
		n, err := db.Count(ctx, step.prefix)
		got := seen()
		if locked := got[wire.KindSubmit]+got[wire.KindPrepare] > 0; err != nil || n != int64(step.keys) || locked != step.locks {
			return fmt.Sprintf("%s: %d keys, asked %v, %v", step.name, n, got, err)
		}
	}
	return ""
}

func TestACountLocksOnlyIfItMust(t *testing.T) {
	if wrong := countsAtOnce(t); wrong != "" {
		t.Error(wrong)
	}
}
