package dump

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/private"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
)

// AbandonHint says how to give up a restore.
const AbandonHint = "Hint: to give the restore up, and serve the keys that it has written, run: anode restore --abandon"

var errUnfinished = errors.New("another restore has begun and not ended; nothing was written\n" +
	"Hint: if it was interrupted, repeat its command with --resume\n" + AbandonHint)

// gates closes the shards to other clients during a restore.
type gates struct {
	db      *client.Client
	timeout time.Duration
	// level is the lowest one of the shards. Below [feature.Gate] they stay open.
	level wire.Level
	// restore is the number of the last restore. wasClosed means that it had not ended when the
	// gates were read.
	restore   uint64
	wasClosed bool
}

// readGates asks all shards for their feature levels and their gates.
func readGates(ctx context.Context, db *client.Client, timeout time.Duration) (*gates, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	level, err := risenLevel(ctx, db)
	g := &gates{db: db, timeout: timeout, level: level}
	if err == nil && g.exist() {
		g.restore, g.wasClosed, err = private.Client(db).LastRestore(ctx)
	}
	return g, err
}

// riseTime is for how long a restore waits for the level of gates. A new cluster rises in steps
// while it serves, and nothing tells it from one whose nodes allow no more.
const riseTime, risePoll = 2 * time.Second, 20 * time.Millisecond

// risenLevel returns the lowest feature level of the shards, after a new cluster has had time to
// rise.
func risenLevel(ctx context.Context, db *client.Client) (wire.Level, error) {
	for until := time.Now().Add(riseTime); ; wait.Sleep(ctx, risePoll) {
		level, err := private.Client(db).Level(ctx)
		if err != nil || level >= feature.Gate || time.Now().After(until) {
			return level, err
		}
	}
}

func (g *gates) exist() bool { return g.level >= feature.Gate }

// close begins a restore. An earlier one that still runs can neither read nor write afterwards.
func (g *gates) close(ctx context.Context) error {
	g.restore++
	return g.set(ctx, true)
}

func (g *gates) open(ctx context.Context) error { return g.set(ctx, false) }

func (g *gates) set(ctx context.Context, closed bool) error {
	if !g.exist() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	return private.Client(g.db).SetGate(ctx, g.restore, closed)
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
