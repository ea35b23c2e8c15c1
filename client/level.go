package client

import (
	"context"
	"math"

	"github.com/anodekv/anode/internal/slots"
	"github.com/anodekv/anode/internal/users/link"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

func init() {
	link.Level = func(ctx context.Context, c any) (wire.Level, error) { return c.(*Client).lowestLevel(ctx) }
}

// lowestLevel asks all shards for their feature levels, and returns the lowest. It gives new shards
// time to leave the first level.
func (c *Client) lowestLevel(ctx context.Context) (wire.Level, error) {
	for n := 1; ; n++ {
		l, groups, err := c.owners(ctx, "level", slots.All(), 0)
		if err == nil {
			_, err = c.momentAt(ctx, "level", l, groups)
		}
		if hasKind(err, errMoved) {
			continue
		}
		if err != nil {
			return 0, err
		}
		lowest := wire.Level(math.MaxUint8)
		c.loop.mu.Lock()
		for _, g := range groups {
			lowest = min(lowest, c.loop.coord.Level(g))
		}
		c.loop.mu.Unlock()
		if lowest > coordinator.FirstLevel || n >= levelAttempts || sleep(ctx, levelPause) != nil {
			return lowest, nil
		}
	}
}
