package client_test

import (
	"errors"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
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
