package redis

import (
	"context"
	"slices"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/internal/assume"
)

const (
	// A transaction with scripts asks for a turn when it has lost turnConflicts attempts, and these
	// have taken turnAfter. Shorter ones do better in the queues of the leaders.
	turnConflicts = 2
	turnAfter     = 10 * time.Millisecond
	// turnShare is the part of a command's time for which it may wait for a turn.
	turnShare = 4
)

// contender is a transaction with scripts. Those take long, so they would seldom commit while
// another server writes their keys. Then the servers take turns.
type contender struct {
	s        *server
	requests []*request
	began    time.Time
	lost     int         // attempts
	last     *client.Txn // the previous attempt
	asked    bool        // for a turn of its own
	end      func()      // of its turn, or nil
}

// awaitTurn is called before each attempt.
func (c *contender) awaitTurn(ctx context.Context, tx *client.Txn) {
	last := c.last
	if c.last = tx; last != nil {
		c.lost++
	}
	starved := last != nil && !c.asked && c.lost >= turnConflicts && time.Since(c.began) >= turnAfter
	if !starved && (c.end != nil || !c.s.fleet.HasTurns()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.s.Timeout/turnShare)
	defer cancel()
	var keys []string
	for _, r := range c.requests {
		keys = r.appendKeys(keys)
	}
	if !starved {
		c.end = c.s.fleet.FollowTurn(ctx, keys)
		return
	}
	// Keys that it only reads may be read by all scripts, which need not wait for each other.
	if written := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !assume.Written(last, key) }); len(written) > 0 {
		keys = written
	}
	c.endTurn()
	c.end, c.asked = c.s.fleet.TakeTurn(ctx, keys), true
}

func (c *contender) endTurn() {
	if c.end != nil {
		c.end()
	}
}
