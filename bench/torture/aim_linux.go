package torture

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

// aim makes faults meet moves of slots. The command refuses a plan while a shard does not serve, so
// most moves would otherwise begin after the last fault of their round.
type aim struct {
	// planning says that the operator tries to publish a plan.
	planning atomic.Bool
	// hits counts the faults whose victim was chosen by a shard with slots to give or to get.
	hits atomic.Int64
}

// awaitPlan holds back a fault while the operator plans, and returns for how long it has.
func (a *aim) awaitPlan(ctx context.Context, patience time.Duration) (waited time.Duration) {
	for began := time.Now(); a.planning.Load() && waited < patience && wait.Sleep(ctx, countPause); {
		waited = time.Since(began)
	}
	return waited
}

// leader returns the node that leads the shard of a victim, or -1. With moves the plan cannot know
// the shards, so it is one of those that exist: one that takes part in a move, if any does.
func (n *nemesis) leader(ctx context.Context, v Victim) int {
	all := look(ctx, n.lab)
	var moving, shards []int
	for _, r := range replicasOf(all) {
		if shards = append(shards, int(r.Shard)); r.Slots.Step != "" || r.Slots.Awaited > 0 {
			moving = append(moving, int(r.Shard))
		}
	}
	if len(moving) > 0 {
		shards = moving
		n.aim.hits.Add(1)
	}
	if !n.plan.Moves || len(shards) == 0 {
		return leaderOf(all, v.Shard)
	}
	return leaderOf(all, shards[(v.Shard+v.Index)%len(shards)])
}
