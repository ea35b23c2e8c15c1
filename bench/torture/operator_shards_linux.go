package torture

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// mostShards limits the shards that the operator asks for, unless the cluster begins with more.
	mostShards = 6
	// sessionTimeout is the shortest that nodes accept. A shard is removed when it has been empty
	// for this time under one leader.
	sessionTimeout = time.Minute
	// A run waits for that before round firstRemoval, and then after every removalEvery rounds.
	firstRemoval, removalEvery = 3, 12
)

// sharding is what the operator has asked of the shards.
type sharding struct {
	// wanted is the number of shards that are to have slots.
	wanted int
	// pending says that no command has waited until they have.
	pending bool
}

// reshard asks for a number of shards, and waits for them if await is set.
func (o *operator) reshard(ctx context.Context, shards int, await bool) error {
	o.shards = sharding{wanted: shards, pending: true}
	o.aim.planning.Store(true)
	err := o.command(ctx, "rebalance", "--shards", strconv.Itoa(shards), "--no-wait")
	if o.aim.planning.Store(false); err != nil || !await {
		return err
	}
	return o.finishMoves(ctx)
}

// otherShards draws a number of shards above or below the wanted one. At the limits there is only
// one direction.
func (o *operator) otherShards(more bool) int {
	now, random := o.shards.wanted, o.step.victim.Index
	if now == 1 || more && now < mostShards {
		return now + 1 + random%(mostShards-now)
	}
	return 1 + random%(now-1)
}

// addShards and removeShards have a variant in which the next change begins while slots move.
func (o *operator) addShards(ctx context.Context) error {
	if o.shards.wanted >= mostShards {
		if err := o.reshard(ctx, o.otherShards(false), true); err != nil {
			return err
		}
	}
	return o.reshard(ctx, o.otherShards(true), !o.step.other)
}

func (o *operator) removeShards(ctx context.Context) error {
	if o.shards.wanted == 1 {
		if err := o.reshard(ctx, o.otherShards(true), true); err != nil {
			return err
		}
	}
	return o.reshard(ctx, o.otherShards(false), !o.step.other)
}

// cancelMove leaves the slots where they are, until a later change or the end of the round.
func (o *operator) cancelMove(ctx context.Context) error {
	if err := o.reshard(ctx, o.otherShards(o.step.other), false); err != nil {
		return err
	}
	wait.Sleep(ctx, o.step.lasts)
	return o.command(ctx, "rebalance", "--cancel")
}

// finishMoves waits for the wanted shards, unless a command has done that.
func (o *operator) finishMoves(ctx context.Context) error {
	if !o.shards.pending {
		return nil
	}
	o.shards.pending = false
	return o.command(ctx, "rebalance", "--shards", strconv.Itoa(o.shards.wanted))
}

// whyMoving says why the slots are not spread evenly over the wanted shards, or returns "".
func (o *operator) whyMoving(all []*admin.NodeStatus) string {
	for node, r := range replicasOf(all) {
		share := topology.Slots / o.shards.wanted
		if s := &r.Slots; s.Step != "" || !slices.Contains([]int{0, share, share + 1}, s.Owned) {
			return fmt.Sprintf("n%d, shard %d: %d shards are to share the slots, and it has %+v", node, r.Shard, o.shards.wanted, *s)
		}
	}
	return ""
}

// awaitRemoval empties shards between two rounds, and waits until their replicas are gone. Within a
// round, no leader lasts long enough.
func (r *run) awaitRemoval(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*sessionTimeout+r.Plan.patience(restTime))
	defer cancel()
	o, before := r.operator, len(slotsOf(look(ctx, r.lab)))
	if err := o.reshard(ctx, max(1, min(o.shards.wanted, before-1)), true); err != nil {
		return err
	}
	for left := []int(nil); ; {
		if all, err := hashes(ctx, r.lab); err == nil {
			left = slices.Sorted(maps.Keys(slotsOf(all)))
		}
		if len(left) == o.shards.wanted {
			r.say("the empty shards are removed, and %v are left", left)
			r.report.RemovedShards += before - len(left)
			return nil
		}
		if !wait.Sleep(ctx, time.Second) {
			return fmt.Errorf("%d shards are wanted, and nodes still have replicas of %v\n%s", o.shards.wanted, left, r.overview(context.WithoutCancel(ctx)))
		}
	}
}
