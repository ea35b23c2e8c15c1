package anodetest

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/txn/slots"
)

// layouts keeps the clients from [Cluster.Open] up to date. By itself a client learns of a move
// when a shard refuses a call, or within a second.
type layouts struct {
	clients []*client.Client
	// latest has the slots of the shards after the last rebalance.
	latest slots.Entries
}

// await waits until a client knows the latest slots, unless it is closed.
func (l *layouts) await(ctx context.Context, t testing.TB, db *client.Client) {
	t.Helper()
	unknown := func(f slots.Entry) bool {
		known := extra.Of(db).Layout().Entry(f.Shard)
		return known.Version < f.Version || f.Removed && !known.Removed
	}
	for slices.ContainsFunc(l.latest, unknown) {
		switch err := db.Ping(ctx); {
		case errors.Is(err, client.ErrClosed):
			return
		case err != nil:
			t.Fatalf("anodetest: a client has not learnt of the new shards: %v", err)
		}
		time.Sleep(time.Millisecond)
	}
}
