package client_test

import (
	"context"
	"errors"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/client/extra"
)

// A fork validates the reads and scans of its origin, and no later ones.
func TestFork(t *testing.T) {
	ctx, db := t.Context(), anodetest.Start(t, anodetest.Nodes(1)).Open(t)
	check := func(err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	check(db.Put(ctx, "range/1", nil), nil)
	tx := db.Begin()
	_, err := tx.Get(ctx, "read")
	check(err, client.ErrNotFound)
	var early *client.Txn
	for _, err := range tx.Scan(ctx, client.ScanOptions{Prefix: "range/"}) {
		check(err, nil)
		early = tx.Fork()
	}
	check(tx.Fork().Put(ctx, "read", nil), nil)
	check(tx.Fork().Commit(ctx), nil)
	check(db.Put(ctx, "range/2", nil), nil)
	check(tx.Fork().Commit(ctx), client.ErrConflict)
	check(early.Fork().Commit(ctx), nil)
	check(db.Put(ctx, "read", nil), nil)
	check(early.Commit(ctx), client.ErrConflict)
}

// After a conflict, a view reads at a locked snapshot. Its fork keeps to that state, and validates
// in the present.
func TestForkLeavesALockedTimestamp(t *testing.T) {
	db := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(1)).Open(t)
	var fork *client.Txn
	var runs byte
	var past []byte
	err := db.View(t.Context(), func(ctx context.Context, tx *client.Txn) (err error) {
		if _, err := tx.GetAll(ctx, "a"); err != nil {
			return err
		}
		if runs++; extra.Of(tx).AtLockedSnapshot() {
			fork = tx.Fork()
		}
		if err := errors.Join(db.Put(ctx, "a", []byte{runs}), db.Put(ctx, "b", []byte{runs})); err != nil {
			return err
		}
		past, err = tx.Get(ctx, "b")
		return err
	})
	if err != nil || fork == nil || past[0] != runs-1 {
		t.Fatalf("run %d of the view read %v, %v", runs, past, err)
	}
	if same, err := fork.Get(t.Context(), "b"); err != nil || same[0] != past[0] {
		t.Errorf("the fork of run %d read %v, %v", runs, same, err)
	}
	if err := fork.Commit(t.Context()); !errors.Is(err, client.ErrConflict) {
		t.Errorf("the fork has read an outdated key, and its commit returned %v", err)
	}
}
