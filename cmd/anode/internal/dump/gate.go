package dump

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
)

// AbandonHint says how to give up a restore.
const AbandonHint = "Hint: to give the restore up, and serve the keys that it has written, run: anode restore --abandon"

var errUnfinished = errors.New("another restore has begun and not ended; nothing was written\n" +
	"Hint: if it was interrupted, repeat its command with --resume\n" + AbandonHint)

// gates closes the shards to other clients during a restore.
type gates struct {
	db      *client.Client
	timeout time.Duration
	// restore is the number of the last restore. wasClosed means that it had not ended when the
	// gates were read.
	restore   uint64
	wasClosed bool
}

// readGates asks all shards for their gates.
func readGates(ctx context.Context, db *client.Client, timeout time.Duration) (*gates, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	restore, wasClosed, err := extra.Of(db).LastRestore(ctx)
	return &gates{db: db, timeout: timeout, restore: restore, wasClosed: wasClosed}, err
}

// close begins a restore. An earlier one that still runs can neither read nor write afterwards.
func (g *gates) close(ctx context.Context) error {
	g.restore++
	return g.set(ctx, true)
}

func (g *gates) open(ctx context.Context) error { return g.set(ctx, false) }

func (g *gates) set(ctx context.Context, closed bool) error {
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	return extra.Of(g.db).SetGate(ctx, g.restore, closed)
}

// Abandon opens the shards that a restore has closed, and reports whether there were any. If that
// restore still runs, it fails.
func Abandon(ctx context.Context, db *client.Client, timeout time.Duration) (bool, error) {
	g, err := readGates(ctx, db, timeout)
	if err != nil || !g.wasClosed {
		return false, err
	}
	if err := g.open(ctx); err != nil {
		return false, fmt.Errorf("open the shards: %w\nHint: some may be open; repeat the command", err)
	}
	return true, nil
}
