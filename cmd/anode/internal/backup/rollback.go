package backup

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// loss is what a shard has lost in a power loss, or rolled back after it.
type loss struct {
	// from is the time from which on the states of earlier generations have some of that.
	from txn.Timestamp
	// end is the time of the last entry before the power loss. The rollback came at resumed or
	// earlier.
	end, resumed txn.Timestamp
}

// losses are those of a shard, by the generation that began afterwards.
type losses map[wire.Generation]loss

// add adds a loss. Of several times of its rollback the earliest counts.
func (all losses) add(g wire.Generation, l loss) {
	if known, ok := all[g]; ok {
		l.resumed = min(l.resumed, known.resumed)
	}
	all[g] = l
}

// lossesOf returns what the replicas of a shard know.
func lossesOf(replicas []*replica) losses {
	all := losses{}
	for _, r := range replicas {
		for g, l := range r.losses {
			all.add(g, l)
		}
	}
	return all
}

// affect reports whether the state of a generation at a time has something that was lost later.
func (all losses) affect(state wire.Generation, at txn.Timestamp) bool {
	for g, l := range all {
		if state < g && at >= l.from {
			return true
		}
	}
	return false
}

// follow reports whether the next generation has begun with a copy of this one.
func (all losses) follow(state wire.Generation) bool {
	_, found := all[state+1]
	return found
}

// limit returns the last usable time of an archive that ends at a time. If that is between a power
// loss and the rollback of a shard, the others may have had to roll back, too. No rollback reaches
// further back than the first entry that any shard has lost.
func (a *Archive) limit(end txn.Timestamp) txn.Timestamp {
	last := end
	for _, replicas := range a.replicas {
		for _, l := range lossesOf(replicas) {
			if end < l.resumed {
				last = min(last, l.end)
			}
		}
	}
	return last
}

// addLosses adds the losses that a checkpoint names. If the last rollback was still due, it is in
// the log after the checkpoint. The state that it leaves is that of all times since the loss, so
// the start is moved to there. If the log ends earlier, addLosses returns false: the checkpoint is
// the state of no time.
func (r *replica) addLosses(s *start, endings []participant.Ending) (bool, error) {
	for _, e := range endings {
		resumed := s.clock
		if len(e.Cuts) == 0 {
			found := rollbackFinder{span: span{clocks: s.clocks, least: s.clocks.clock}}
			if err := r.Skim(s.checkpoint, &found, func() bool { return found.Cuts != nil }); err != nil {
				return false, err
			}
			if e.Cuts = found.Cuts; e.Cuts == nil {
				return false, nil
			}
			s.clock, resumed = min(s.clock, e.FirstLost()), found.least
			s.rolledBack = e.Cuts[len(e.Cuts)-1]
		}
		r.losses.add(e.Generation, loss{from: e.FirstLost(), end: e.Time, resumed: resumed})
	}
	return true, nil
}

// rollbackFinder is a [journal.Loader] that looks for the next rollback.
type rollbackFinder struct {
	twopc.Rollback
	span
}

// Apply looks into an entry.
func (f *rollbackFinder) Apply(op wire.Op, body []byte) {
	if f.Cuts != nil {
		return
	}
	f.span.Apply(op, body)
	for _, c := range f.batch.Commands {
		if len(c) > 0 && wire.Kind(c[0]) == wire.KindRollback {
			_ = twopc.RollbackBody.Decode(c[1:], &f.Rollback) // replicas ignore an invalid one, too
		}
	}
}
