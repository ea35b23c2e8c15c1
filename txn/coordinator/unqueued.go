package coordinator

import (
	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
)

// unqueuedCalls has how long each kind of call takes at one shard if it waits in no queue.
type unqueuedCalls struct {
	reads rtt.Unqueued
	// alone is for commits of this shard only, and across for those together with others.
	alone, across rtt.Unqueued
}

// addUnqueued adds the time of a commit to the estimates of its participants. Shards can be near or
// far, so it returns that of the farthest one.
func (t *transaction) addUnqueued(now wire.Time) (farthest wire.Duration) {
	for i := range t.participants {
		u := &t.participants[i].shard.unqueued.alone
		if len(t.participants) > 1 {
			u = &t.participants[i].shard.unqueued.across
		}
		if t.took > 0 { // a clock that has not advanced shows nothing
			u.Add(now, t.took)
		}
		farthest = max(farthest, u.Time())
	}
	return farthest
}

// Unqueued returns how long the last commit would have taken without queues, or 0 if there was
// none.
func (c *Coordinator) Unqueued() wire.Duration { return c.paths.unqueued }
