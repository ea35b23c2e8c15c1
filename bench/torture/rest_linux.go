package torture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
)

const (
	// restTime bounds how long the cluster may take to become idle after all faults are repaired.
	restTime = 60 * time.Second
	// hashTime bounds how long the nodes may take to hash their states.
	hashTime = 10 * time.Second
)

// patience extends a time limit that includes starts and copies: sixfold with 1 GB of ballast.
func (p *Plan) patience(limit time.Duration) time.Duration {
	return limit + limit/200*time.Duration(p.Ballast)
}

// rest waits until an idle cluster has converged: all replicas have recovered, each shard has a
// leader, no transaction is prepared or waits, and all replicas of a shard have the same state at
// the same op.
func rest(ctx context.Context, l *netns.Lab, limit time.Duration) error {
	why := "no status yet"
	for until := time.Now().Add(limit); time.Now().Before(until) && ctx.Err() == nil; wait.Sleep(ctx, 50*time.Millisecond) {
		all, err := hashes(ctx, l)
		if err != nil {
			why = err.Error()
		} else if why = whyBusy(all); why == "" {
			return nil
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("the cluster has not converged %v after all faults were repaired: %s", limit, why)
}

// rest waits until the cluster has converged, and then searches its logs for alarms.
func (r *run) rest(ctx context.Context) error {
	return errors.Join(rest(ctx, r.lab, r.Plan.patience(restTime)), r.loggedAlarm())
}

// hashes returns the status of all nodes with the hashes of their states. It is nil for spare
// hosts.
func hashes(ctx context.Context, l *netns.Lab) ([]*admin.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, hashTime)
	defer cancel()
	all := make([]*admin.NodeStatus, len(l.Nodes()))
	for _, i := range l.Members() {
		s, err := l.Status(ctx, i)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", nameOf(i), err)
		}
		all[i] = s
	}
	return all, nil
}

// whyBusy says why the cluster has not converged, or returns "".
func whyBusy(all []*admin.NodeStatus) string {
	serving, first := map[int]bool{}, map[int]*admin.ReplicaStatus{}
	for node, r := range replicasOf(all) {
		g, t := int(r.Shard), &r.Transactions
		name := fmt.Sprintf("node %s, shard %d", all[node].Node, g)
		switch {
		case r.Error != "":
			return name + ": " + r.Error
		case r.Status != "normal":
			return name + ": status " + r.Status
		case t.Prepared+t.Waiting+t.InFlight+t.Recovering+t.Undecidable > 0:
			return fmt.Sprintf("%s: %d transactions are prepared, %d wait, %d are in flight, %d in recovery, %d undecidable",
				name, t.Prepared, t.Waiting, t.InFlight, t.Recovering, t.Undecidable)
		case first[g] == nil:
			first[g] = r
		case first[g].Log.Applied != r.Log.Applied:
			return fmt.Sprintf("%s: applied op is %d, of another replica %d", name, r.Log.Applied, first[g].Log.Applied)
		case first[g].Hash != r.Hash:
			return fmt.Sprintf("%s: state hash at op %d is %s, of another replica %s", name, r.Log.Applied, r.Hash, first[g].Hash)
		}
		serving[g] = serving[g] || r.Serving
	}
	for g := range first {
		if !serving[g] {
			return fmt.Sprintf("shard %d: no leader", g)
		}
	}
	return ""
}

// wrong returns errors that no fault may cause. With cold, shards may have started cold.
func wrong(all []*admin.NodeStatus, cold bool) (failures []string) {
	for node, r := range replicasOf(all) {
		s := all[node]
		if r.Transactions.Alarms > 0 {
			failures = append(failures, fmt.Sprintf("node %s, shard %d: %d outcomes contradict the log", s.Node, r.Shard, r.Transactions.Alarms))
		}
		if t := &r.Transactions; t.RolledBack+t.Split > 0 {
			failures = append(failures, fmt.Sprintf("node %s, shard %d: %d writes were rolled back, %d transactions are split", s.Node, r.Shard, t.RolledBack, t.Split))
		}
		if r.Lost || r.Generation > 0 && !cold {
			failures = append(failures, fmt.Sprintf("node %s, shard %d: data loss", s.Node, r.Shard))
		}
		if r.Snapshots.Wrong > 0 {
			failures = append(failures, fmt.Sprintf("node %s, shard %d: %d wrong snapshots", s.Node, r.Shard, r.Snapshots.Wrong))
		}
	}
	return failures
}
