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

// awaitLosses waits until each shard has a leader or a loss that can be accepted, or until a
// deadline. It returns the losses that the node has listed last.
func (c *Client) awaitLosses(ctx context.Context, p Patience, deadline time.Time) ([]LostShard, error) {
	for {
		lost, err := c.Lost(ctx)
		if err != nil {
			return nil, err
		}
		lost = slices.DeleteFunc(lost, func(l LostShard) bool { return !p.covers(l.Shard) })
		if !time.Now().Before(deadline) {
			return lost, nil
		}
		s, err := c.Status(ctx)
		if err != nil {
			return nil, err
		}
		why := p.whyUndecided(lost, s.Replicas)
		if why == "" {
			return lost, nil
		}
		fmt.Fprintln(p.Progress, why)
		if !wait.Sleep(ctx, pollInterval) {
			return nil, ctx.Err()
		}
	}
}

// whyUndecided describes a shard that has neither a leader nor a loss that can be accepted. It
// returns "" if there is none.
func (p Patience) whyUndecided(lost []LostShard, replicas []admin.ReplicaStatus) string {
	for i := range lost {
		switch l := &lost[i]; {
		case l.Starting != "":
			return fmt.Sprintf("shard %d waits for the replica of %s; 'anode status' shows how far it has loaded its data", uint32(l.Shard), l.Starting)
		case l.Blocked != "":
			return fmt.Sprintf("waiting for shard %d: %s", uint32(l.Shard), l.Blocked)
		}
	}
	for i := range replicas {
		r := &replicas[i]
		listed := slices.ContainsFunc(lost, func(l LostShard) bool { return l.Shard == r.Shard })
		if p.covers(r.Shard) && !listed && !r.Led {
			return fmt.Sprintf("waiting for shard %d: this node knows neither a leader nor a loss of data; 'anode status' says why", uint32(r.Shard))
		}
	}
	return ""
}
