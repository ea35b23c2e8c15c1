package adminclient

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/base/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// Patience says how a command waits for the replicas of other nodes. A node accepts a loss only if
// all replicas have answered its last poll. If one misses several polls, the node may no longer
// know that the shard is lost. A replica misses polls while it loads its data, and on a busy
// machine.
type Patience struct {
	// Only is the one shard that the command is about, or nil for all.
	Only *topology.ID
	// Limit ends the wait. A node cannot see whether the replica of another one advances.
	Limit time.Duration
	// Progress is told what the command waits for.
	Progress io.Writer
}

func (p Patience) covers(id topology.ID) bool { return p.Only == nil || *p.Only == id }

// Losses is what a node knows about the losses of its shards.
type Losses struct {
	Lost []LostShard
	// Unknown are the shards that do not serve, and of which the node cannot tell whether they have
	// lost data.
	Unknown []topology.ID
}

// awaitLosses waits until each shard has a leader or a loss that can be accepted, or until a
// deadline. It returns what the node has said last.
func (c *Client) awaitLosses(ctx context.Context, p Patience, deadline time.Time) (Losses, error) {
	for {
		lost, err := c.Lost(ctx)
		if err != nil {
			return Losses{}, err
		}
		lost = slices.DeleteFunc(lost, func(l LostShard) bool { return !p.covers(l.Shard) })
		s, err := c.Status(ctx)
		if err != nil {
			return Losses{}, err
		}
		leaderless := p.leaderless(lost, s.Replicas)
		why := whyUndecided(lost, leaderless)
		if why == "" || !time.Now().Before(deadline) {
			// A replica that copies its data has no leader either, but its shard may serve.
			return Losses{lost, slices.DeleteFunc(leaderless, func(id topology.ID) bool { return !isDown(id, s.Problems) })}, nil
		}
		fmt.Fprintln(p.Progress, why)
		if !wait.Sleep(ctx, pollInterval) {
			return Losses{}, ctx.Err()
		}
	}
}

// leaderless returns the shards whose replicas know neither a leader nor a loss.
func (p Patience) leaderless(lost []LostShard, replicas []admin.ReplicaStatus) (ids []topology.ID) {
	for i := range replicas {
		r := &replicas[i]
		listed := slices.ContainsFunc(lost, func(l LostShard) bool { return l.Shard == r.Shard })
		if p.covers(r.Shard) && !listed && !r.Led {
			ids = append(ids, r.Shard)
		}
	}
	return ids
}

// isDown reports whether a node says that a shard lacks a quorum or a leader.
func isDown(id topology.ID, problems []admin.Problem) bool {
	return slices.ContainsFunc(problems, func(p admin.Problem) bool {
		return p.Shard != nil && *p.Shard == id && (p.Cause == admin.CauseNoQuorum || p.Cause == admin.CauseNoLeader)
	})
}

// whyUndecided describes a shard that has neither a leader nor a loss that can be accepted. It
// returns "" if there is none.
func whyUndecided(lost []LostShard, leaderless []topology.ID) string {
	for i := range lost {
		switch l := &lost[i]; {
		case l.Starting != "":
			return fmt.Sprintf("shard %d waits for the replica of %s; 'anode status' shows how far it has loaded its data", uint32(l.Shard), l.Starting)
		case l.Blocked != "":
			return fmt.Sprintf("waiting for shard %d: %s", uint32(l.Shard), l.Blocked)
		}
	}
	if len(leaderless) > 0 {
		return fmt.Sprintf("waiting for shard %d: this node knows neither a leader nor a loss of data; 'anode status' says why", uint32(leaderless[0]))
	}
	return ""
}
