package torture

import (
	"context"
	"fmt"
	"iter"
	"sync"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// look reads the status of all nodes. It is nil for nodes that do not reply.
func look(ctx context.Context, l *netns.Lab) []*admin.NodeStatus {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	all := make([]*admin.NodeStatus, len(l.Nodes()))
	var asked sync.WaitGroup
	for _, i := range l.Members() {
		asked.Go(func() {
			if s, err := l.Status(ctx, i); err == nil {
				all[i] = s
			}
		})
	}
	asked.Wait()
	return all
}

// replicasOf yields the replicas of the nodes that have replied, each with the index of its node.
func replicasOf(all []*admin.NodeStatus) iter.Seq2[int, *admin.ReplicaStatus] {
	return func(yield func(int, *admin.ReplicaStatus) bool) {
		for node, s := range all {
			for i := 0; s != nil && i < len(s.Replicas); i++ {
				if !yield(node, &s.Replicas[i]) {
					return
				}
			}
		}
	}
}

// highest returns for each shard the highest number that one of its replicas reports.
func highest[N int | uint64](all []*admin.NodeStatus, number func(*admin.ReplicaStatus) N) map[int]N {
	of := map[int]N{}
	for _, r := range replicasOf(all) {
		of[int(r.Shard)] = max(of[int(r.Shard)], number(r))
	}
	return of
}

// viewsOf returns the sum of the views of all shards. It rises with each election.
func viewsOf(all []*admin.NodeStatus) (sum uint64) {
	for _, v := range highest(all, func(r *admin.ReplicaStatus) uint64 { return r.View }) {
		sum += v
	}
	return sum
}

// leaderOf returns the node that leads a shard in the highest view, or -1.
func leaderOf(all []*admin.NodeStatus, shard int) int {
	leader, view := -1, uint64(0)
	for node, r := range replicasOf(all) {
		if int(r.Shard) == shard && r.Leads && (leader < 0 || r.View > view) {
			leader, view = node, r.View
		}
	}
	return leader
}

// entriesOf counts the entries of all followers: those that kernels have acknowledged, and all.
func entriesOf(all []*admin.NodeStatus) (fast, entries uint64) {
	for _, r := range replicasOf(all) {
		fast, entries = fast+r.Offload.Offloaded, entries+r.Offload.Offloaded+r.Offload.Claimed+r.Offload.Plain
	}
	return fast, entries
}

// slotsOf returns the shards of which some node has a replica, each with the number of its slots.
// If replicas differ, the highest number counts.
func slotsOf(all []*admin.NodeStatus) map[int]int {
	return highest(all, func(r *admin.ReplicaStatus) int { return r.Slots.Owned })
}

// whyUnowned says that no node reports the shard of some slots, or returns "".
func whyUnowned(all []*admin.NodeStatus) string {
	owned, sum := slotsOf(all), 0
	for _, n := range owned {
		sum += n
	}
	if sum < topology.Slots {
		return fmt.Sprintf("%d slots belong to none of the shards %v", topology.Slots-sum, owned)
	}
	return ""
}
