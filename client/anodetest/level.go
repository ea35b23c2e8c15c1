package anodetest

import (
	"context"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// awaitLevel waits until all replicas of a new cluster have a feature level. Shards serve before
// they have the newest one, and a test would meet the earlier one by chance.
func (c *Cluster) awaitLevel(ctx context.Context, t testing.TB, level wire.Level) {
	t.Helper()
	for !c.hasLevel(ctx, level) {
		if ctx.Err() != nil {
			t.Fatalf("anodetest: the shards have not reached feature level %d after %v", level, patience)
		}
		time.Sleep(time.Millisecond)
	}
}

func (c *Cluster) hasLevel(ctx context.Context, level wire.Level) bool {
	for i := range c.nodes {
		for _, r := range c.cluster.Node(i).Status(ctx) {
			if r.Level < level {
				return false
			}
		}
	}
	return true
}
