package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// rivalCopy counts the exceptions of [hosted.carriesRival].
const rivalCopy = "copy with other entries than a view that a power cut took"

// reached is the state after an op: its hash, and the view of the first replica that had it.
type reached struct {
	hash uint64
	view wire.View
}

// compareStates checks that replicas that have applied the same op have the same state.
func (c *cluster) compareStates(s *hosted, op wire.Op) {
	now := reached{s.engine.Hash(), s.engine.State().LastNormal}
	first, ok := c.hashes[s.shard][op]
	switch {
	case !ok:
		c.hashes[s.shard][op] = now
	case first.hash == now.hash:
	case s.carriesRival(op, first.view):
		c.situations[rivalCopy]++
		c.hashes[s.shard][op] = reached{hash: now.hash} // all other copies must agree with this one
	default:
		c.w.fail("%v: the state after op %d differs from another replica's", s, op)
	}
}

// carriesRival reports whether a replica may have another state after an op than the one that was
// reached in a view.
//
// With asynchronous journals, a power loss can take a whole view: the leader of view v has an entry
// on its disk alone, the others choose another one for that op in a later view, and all lose power
// before that view is on their disks. The shard then begins a new generation with the log of v, and
// applies its end, which was never chosen. That is the rule of a cold start: up to f disks may be
// missing, so an entry that only one shows may have been on f+1, and then it must survive. The
// later view's entry is lost within the loss window; the [ledger] checks that nothing more is. The
// replicas do not diverge: all continue from the one copy, under the ops of the new generation.
//
// So the states may differ only if all of this holds:
//   - The replica has left the op's generation, and keeps its copy for one that begins with v.
//   - Its own journal does not show the op as chosen.
//   - The other state was first reached in a later view than v.
//   - A replica has been in a later view than v, and its asynchronous journal has not.
func (s *hosted) carriesRival(op wire.Op, view wire.View) bool {
	promise, _, _ := s.disk.Load()
	source := promise.Formation.Source
	if !s.c.plan.Journal || s.c.plan.AwaitSync || source == (paxos.Source{}) {
		return false
	}
	carries := op.Generation() < promise.Formation.Epoch.Generation() && op.Generation() == source.View.Epoch().Generation()
	return carries && op > s.journal.disk.chosen && view > source.View &&
		slices.ContainsFunc(s.c.shards[s.shard], func(other *hosted) bool {
			log := &other.journal.disk
			return log.begun && log.view <= source.View && other.entered > source.View
		})
}
