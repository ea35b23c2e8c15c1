package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/wire"
)

// Progress. Slow and quick transactions share keys, and are retried after conflicts. Under faults
// they are a part of the load. Afterwards the quick ones do not stop until the slow ones have
// ended, so these never find a gap. Then each must commit, within maxRuns and progressBound.

const (
	maxRuns       = 8
	progressBound = 3 * time.Second
	calmCommits   = 30 // at least
	// aftermath bounds the time for which faults still affect a client of a cluster at rest.
	aftermath = 10 * wire.Second
	// firstOfCalm is the number of the first caller that judges progress.
	firstOfCalm = 60_000
)

// awaitService waits until the client alone can commit at all shards. They may have lost its
// sessions.
func (c *caller) awaitService() bool {
	return c.await(c.s.plan().allow(aftermath), func(ctx context.Context) {
		for !c.UseAllShards(ctx) {
			c.pause(100 * wire.Millisecond)
		}
	})
}

// judgeProgress runs slow and quick transactions on a cluster at rest. Only a commit counts: a
// denial or any other error fails the run.
func (s *simulation) judgeProgress() error {
	for _, c := range s.clients {
		if !c.awaitService() {
			return s.failed(fmt.Sprintf("client %d commits nothing %d s after the faults", c.id, s.plan().allow(aftermath)/wire.Second))
		}
	}
	slow := len(programs.Slow)
	enough := s.report.Committed + calmCommits
	for i, do := range slices.Concat(programs.Slow, programs.Quick, programs.Quick) {
		c := s.clients[i%len(s.clients)].newCaller(firstOfCalm + i)
		c.Calm = true
		c.do(func(ctx context.Context) {
			c.Timeout = time.Duration(s.plan().allow(wire.Duration(progressBound)))
			for slow > 0 || s.report.Committed < enough {
				c.pause(s.w.between(0, 5*wire.Millisecond))
				do(&c.Worker, ctx)
				if i < len(programs.Slow) {
					slow--
					return
				}
			}
		}, func() {})
	}
	if !s.w.run(s.w.now.Add(s.healing()), s.quiet) {
		return s.failed("no rest after the transactions that must make progress: " + s.unrest())
	}
	return nil
}
