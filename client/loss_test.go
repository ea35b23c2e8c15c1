package client_test

import (
	"context"
	"errors"
	"testing"

	"github.com/anodekv/anode/client"
)

// A shard that has lost its data says so, and every operation fails at once. The tests have no
// deadline, so an operation that waits would never end. When the shard is back, all is well.
func TestDataLossIsReportedAtOnce(t *testing.T) {
	f := newFake(t, 2)
	lost, fine, both := f.keyAt(0, "lost"), f.keyAt(1, "fine"), f.keyAt(1, "both")
	ctx := context.WithoutCancel(t.Context())
	for name, db := range map[string]*client.Client{"with a session": f.open(), "without": f.open()} {
		if name == "with a session" {
			must(t, db.Put(ctx, lost, nil))
		}
		f.on(0, func(g *fakeShard) {
			g.SetLost(true)
			g.Follow(g.view)
		})
		update := func(ctx context.Context, tx *client.Txn) error {
			return errors.Join(tx.Put(ctx, lost, nil), tx.Put(ctx, both, nil))
		}
		for range 2 {
			for what, do := range map[string]func() error{
				"get":      func() error { _, err := db.Get(ctx, lost); return err },
				"put":      func() error { return db.Put(ctx, lost, nil) },
				"delete":   func() error { return db.Delete(ctx, lost) },
				"update":   func() error { return db.Update(ctx, update) },
				"scan":     func() error { _, err := db.Scan(ctx, client.ScanOptions{}); return err },
				"snapshot": func() error { _, err := db.Snapshot(ctx); return err },
			} {
				if err := do(); !errors.Is(err, client.ErrDataLoss) {
					t.Errorf("%s, %s: %v", name, what, err)
				}
			}
		}
		// The first write was sent before the client knew. Further ones are not, and certainly have
		// no effect.
		if err := db.Put(ctx, lost, nil); !errors.Is(err, client.ErrDataLoss) ||
			errors.Is(err, client.ErrOutcomeUnknown) {
			t.Errorf("%s: %v", name, err)
		}
		must(t, db.Put(ctx, fine, nil))
		f.on(0, func(g *fakeShard) {
			g.SetLost(false)
			g.Lead(clock(), g.view)
		})
		for errors.Is(db.Put(ctx, lost, nil), client.ErrDataLoss) {
			_, err := db.Get(ctx, fine) // lets the client ask again
			must(t, err)
		}
		must(t, db.Put(ctx, lost, nil))
	}
}
