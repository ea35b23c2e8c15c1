package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// prepareChanges starts what a plan with an operator needs throughout.
func (r *run) prepareChanges(ctx context.Context) error {
	s, err := r.lab.Status(ctx, 0)
	if err != nil {
		return err
	}
	r.operator = &operator{nemesis: r.nemesis, bootstrap: s.Bootstrap, replicas: r.Plan.Replicas, shards: sharding{wanted: r.Plan.Shards},
		done: map[Change]int{}}
	r.report.Changes = r.operator.done
	backup := ""
	if r.Plan.Durability != server.Memory && (!r.Plan.Power || r.Plan.Moves) {
		backup = filepath.Join(r.dir, "backup")
		r.nemesis.backups = &backups{lab: r.lab, dir: backup, running: map[int]func(){}}
		for _, node := range r.lab.Members() {
			r.nemesis.backups.start(node)
		}
	}
	r.witness = &witness{run: r}
	return r.witness.start(ctx, backup)
}

// disturb injects the faults of a round, and repairs them. Meanwhile the operator, if any,
// changes the cluster, and with [Plan.Access] its users change.
func (r *run) disturb(ctx context.Context, faults func() error) error {
	if r.Plan.Access {
		stop, err := r.admitGuests(ctx)
		if err != nil {
			return err
		}
		defer func() { r.failOn(stop()) }()
	}
	if r.operator == nil {
		if r.Plan.Ballast > 0 { // beside an operator, rewrites would displace the history of the watch
			p, err := r.launch(ctx, r.ballastTask(false))
			if err != nil {
				return err
			}
			defer func() { r.failOn(p.finish(new(any))) }()
		}
		return errors.Join(faults(), r.nemesis.heal(ctx))
	}
	stopWriting, err := r.witness.write(ctx)
	if err != nil {
		return err
	}
	defer func() { r.failOn(stopWriting()) }()
	changing, giveUp := context.WithCancel(ctx)
	defer giveUp()
	over, changed := make(chan struct{}), make(chan error, 1)
	go func() { changed <- r.operator.play(changing, over) }()
	err = faults()
	close(over)
	if err != nil || r.failed() || len(r.nemesis.failures()) > 0 {
		giveUp()
		<-changed //nolint:errcheck // it was interrupted, so its error says nothing
		return err
	}
	patience := r.Plan.patience(restTime)
	if r.Plan.Moves { // slots return to a shard only when snapshots no longer need its old keys
		patience *= 3
	}
	defer time.AfterFunc(patience, giveUp).Stop()
	if err = <-changed; err == nil {
		if err := r.nemesis.heal(ctx); err != nil {
			return err
		}
		err = r.arranged(ctx)
	}
	if err != nil && ctx.Err() == nil {
		r.fail(r.nemesis.failures()...)
		r.fail(fmt.Sprintf("%v\n%s", err, r.overview(ctx)))
	}
	return nil
}

// overview returns what the product's commands say about the cluster.
func (r *run) overview(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, hashTime)
	defer cancel()
	status, _ := r.lab.Operator(ctx, "status").CombinedOutput() // a failure is in the output
	nodes, _ := r.lab.Operator(ctx, "node", "list").CombinedOutput()
	return string(status) + string(nodes)
}

// arranged waits until the plan is carried out, and the kernels of all followers acknowledge
// entries. All shards with slots must be under load.
func (r *run) arranged(ctx context.Context) error {
	var first []*admin.NodeStatus
	why := ""
	for until := time.Now().Add(r.Plan.patience(restTime)); time.Now().Before(until) && ctx.Err() == nil; wait.Sleep(ctx, watchEvery) {
		all := look(ctx, r.lab)
		if why = cmp.Or(r.operator.whyUnplanned(all), r.operator.whyMoving(all)); why != "" {
			first = nil
			continue
		}
		if first == nil {
			first = all
		}
		if why = whySlow(first, all, r.Plan.Durability); why == "" || r.Plan.Way == KernelOff {
			return nil
		}
	}
	return fmt.Errorf("%v after the last change and the last fault: %s", r.Plan.patience(restTime), why)
}

// whyUnplanned says which shard has other members than the operator has asked for, or returns "".
func (o *operator) whyUnplanned(all []*admin.NodeStatus) string {
	nodes := map[int][]int{}
	for node, r := range replicasOf(all) {
		nodes[int(r.Shard)] = append(nodes[int(r.Shard)], node)
		if len(r.Change.Wanted) > 0 || r.Change.Waits != "" {
			return fmt.Sprintf("n%d, shard %d: a change goes on: %+v", node, r.Shard, r.Change)
		}
	}
	for node, s := range all {
		if s != nil && (len(s.Learners) > 0 || s.Drained) {
			return fmt.Sprintf("n%d is drained (%v), or has learners: %+v", node, s.Drained, s.Learners)
		}
	}
	for shard, on := range nodes {
		if len(on) != o.replicas {
			return fmt.Sprintf("shard %d is on the nodes %v, and is to have %d replicas", shard, on, o.replicas)
		}
	}
	return whyPartial(all)
}

// whySlow names a follower whose kernel has acknowledged nothing between two looks, or returns "".
// With sync no kernel acknowledges, and it names a leader whose kernel has counted nothing.
func whySlow(before, now []*admin.NodeStatus, durability server.Durability) string {
	was := map[[2]int]uint64{}
	for node, r := range replicasOf(before) {
		was[[2]int{node, int(r.Shard)}] = r.Offload.Offloaded + r.Offload.Counted
	}
	for node, r := range replicasOf(now) {
		if r.Slots.Owned > 0 && r.Leads == (durability == server.Sync) && r.Offload.Offloaded+r.Offload.Counted <= was[[2]int{node, int(r.Shard)}] {
			return fmt.Sprintf("n%d, shard %d: the offloads are not used: %+v", node, r.Shard, r.Offload)
		}
	}
	return ""
}

// whyLeaderless names a shard that does not serve, or returns "".
func whyLeaderless(all []*admin.NodeStatus) string {
	serving := map[int]bool{}
	for _, r := range replicasOf(all) {
		serving[int(r.Shard)] = serving[int(r.Shard)] || r.Serving
	}
	for shard := range slotsOf(all) {
		if !serving[shard] {
			return fmt.Sprintf("shard %d has no leader", shard)
		}
	}
	return whyUnowned(all)
}

// whyPartial names a shard that has no leader or lacks a member, or returns "".
func whyPartial(all []*admin.NodeStatus) string {
	type view struct {
		configuration uint32
		number        uint64
	}
	for shard := range slotsOf(all) {
		var leader *admin.ReplicaStatus
		views := map[view]int{}
		for _, r := range replicasOf(all) {
			if int(r.Shard) != shard || r.Status != "normal" {
				continue
			}
			if views[view{r.Configuration, r.View}]++; r.Serving {
				leader = r
			}
		}
		if leader == nil || leader.MembersMissing > 0 || views[view{leader.Configuration, leader.View}] != len(leader.Members) {
			return fmt.Sprintf("shard %d has no leader, or lacks a member", shard)
		}
	}
	return whyUnowned(all)
}

// whole reports whether all members of all shards take part, and would find their state again. A
// node cannot tell that by itself: it may not know yet that it is a member.
func (n *nemesis) whole(ctx context.Context) bool {
	all := look(ctx, n.lab)
	for _, s := range all {
		if s != nil && !n.keeps(s) {
			return false
		}
	}
	return whyPartial(all) == ""
}
