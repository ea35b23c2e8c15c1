package coordinator

import (
	"github.com/anodekv/anode/internal/paxos/rtt"
	"github.com/anodekv/anode/paxos/wire"
)

// fastest is the shortest recent commit. It grows by a sixteenth each second, because the network
// or the leader may change.
type fastest struct {
	took    wire.Duration
	growsAt wire.Time
}

// add adds a commit, and returns the shortest one.
func (f *fastest) add(now wire.Time, took wire.Duration) wire.Duration {
	if now >= f.growsAt {
		f.took, f.growsAt = f.took+f.took/16, now.Add(wire.Second)
	}
	if f.took == 0 || took < f.took {
		f.took = took
	}
	return f.took
}

// unqueuedTime estimates how long commits take if they wait in no queue. Groups can be near or far,
// so each commit is compared with the fastest one of its farthest participant.
type unqueuedTime struct{ recent rtt.Estimate }

// add adds a commit, and returns the estimate for it.
func (u *unqueuedTime) add(now wire.Time, t *transaction, took wire.Duration) (unqueued wire.Duration) {
	for i := range t.participants {
		g := t.participants[i].group
		f := &g.fastestAlone
		if len(t.participants) > 1 {
			f = &g.fastestAcross
		}
		unqueued = max(unqueued, f.add(now, took))
	}
	u.recent.Add(unqueued)
	return unqueued
}

// Unqueued returns how long the recent commits would have taken on average without queues, or 0 if
// there were none.
func (c *Coordinator) Unqueued() wire.Duration { return c.ways.unqueued.recent.Smoothed() }
