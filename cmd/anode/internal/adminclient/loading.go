package adminclient

import (
	"context"
	"fmt"

	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// AwaitLost is [Client.Lost] after the replicas that load their data have started. It waits for
// those of the node while they advance. It waits for those of other nodes, whatever keeps them from
// answering, up to the limit of p.
func (c *Client) AwaitLost(ctx context.Context, p Patience) (Losses, error) {
	if err := c.awaitReplicas(ctx, p); err != nil {
		return Losses{}, err
	}
	return c.awaitLosses(ctx, p)
}

// awaitReplicas waits until each replica of the node has loaded its data, because it cannot
// report a loss before that. Those that patience covers must then have found out whether their
// shards serve.
func (c *Client) awaitReplicas(ctx context.Context, patience Patience) error {
	loaded := map[topology.ID]bool{}
	for {
		s, err := c.Status(ctx)
		if err != nil {
			return err
		}
		for i := range s.Replicas {
			r := &s.Replicas[i]
			loaded[r.Shard] = r.Status == "starting" || loaded[r.Shard] && !isIntact(r) && patience.covers(r.Shard)
		}
		var lines string
		for _, p := range s.Problems {
			if p.Shard != nil && loaded[*p.Shard] && p.Severity == admin.Passing {
				lines += printable.Sprintf("waiting for shard %d: %s\n", uint32(*p.Shard), p.Text)
			}
		}
		if lines == "" {
			return nil
		}
		fmt.Fprint(patience.Progress, lines)
		if !wait.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}
