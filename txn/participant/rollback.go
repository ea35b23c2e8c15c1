package participant

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/cespare/xxhash/v2"
)

// Ending is what a shard knew at the end of its log when it lost what followed. It never changes
// after the [Rollback], so that other shards get the same answers whenever they ask.
type Ending struct {
	// Generation is the one that began afterwards.
	Generation wire.Generation
	// Time is the clock after the last entry. Everything that is lost had a later time.
	Time txn.Timestamp
	// Horizon is the time below which versions are missing.
	Horizon txn.Timestamp
	// Prepared are the transactions that were prepared, and Committed those that had committed
	// recently and were not rolled back, both by ID.
	Prepared, Committed []twopc.Vote
	// Cuts come from the Rollback. They are empty until then.
	Cuts []txn.Timestamp
}

// FirstLost returns the time from which on the shard may have lost or rolled back commits. It is
// known after the Rollback.
func (e *Ending) FirstLost() txn.Timestamp { return min(e.Cuts[len(e.Cuts)-1], e.Time+1) }

// endings are the last endings of a shard, the oldest first. If the power fails again, another
// shard may still have to find out what this one lost the first time. Snapshots share the list,
// whose elements never change.
type endings []Ending

// maxEndings bounds the list.
const maxEndings = 8

func (all endings) digest() (sum uint64) {
	for i := range all {
		sum += xxhash.Sum64(wire.AppendValue(nil, &all[i]))
	}
	return sum
}

// end adds the ending of the present log, before a generation begins. ended is the clock after the
// last entry. It is earlier than the times of what was merged since: something lost may have had
// the same time. If the shard has lost data again before it could roll back, nothing has changed
// since.
func (s *State) end(before wire.Generation, ended txn.Timestamp) {
	if meaning(s.level).forgetsCommits() || s.RollbackDue() {
		return
	}
	e := Ending{Generation: before, Time: ended, Horizon: s.store.Horizon()}
	for _, id := range s.Prepared() {
		e.Prepared = append(e.Prepared, twopc.Vote{ID: id, Time: s.find(id).time})
	}
	s.endings = append(slices.Clone(s.endings[max(0, len(s.endings)+1-maxEndings):]), e)
}

// Endings returns the endings of former logs, the oldest first. There is none if no generation
// began with a copy.
func (r *Reader) Endings() []Ending { return r.endings }

// Ending returns the last one, or nil.
func (r *Reader) Ending() *Ending {
	if len(r.endings) == 0 {
		return nil
	}
	return &r.endings[len(r.endings)-1]
}

// RollbackDue reports whether the shard has lost data and has not found out yet what to roll back.
func (r *Reader) RollbackDue() bool { return len(r.endings) > 0 && len(r.Ending().Cuts) == 0 }

// EndingCommits returns the commits over several shards from just before the ending. A rollback
// goes no further back. A shard that has taken part in a move has none, and so never rolls back: it
// lacks the earlier versions of the keys that it has loaded.
func (r *Reader) EndingCommits() []RecentCommit {
	if r.own.Moved() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.recent.list), func(c RecentCommit) bool { return c.Time < r.Ending().Time-times.RecentTime })
}

// Rollback removes everything that was committed or prepared at or after a time. The commit
// timestamps of a shard are the serial order of its transactions, so what remains does not depend
// on what is removed. A removed transaction counts as one of the lost end of the log.
//
// The other prepared transactions are frozen: their coordinators may know votes that are lost.
type Rollback struct {
	wholeShard
	Message twopc.Rollback
}

func (c *Rollback) check(*Decoder) *txn.Refusal {
	if len(c.Message.Cuts) == 0 {
		return Malformed("a rollback without a time")
	}
	return nil
}

func (c *Rollback) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	if !s.RollbackDue() {
		return Result{Status: txn.StatusNone}
	}
	s.endings = slices.Clone(s.endings)
	e := s.Ending()
	e.Cuts = c.Message.Cuts
	s.counts.Split += c.Message.Split
	cut := e.Cuts[len(e.Cuts)-1]
	if cut <= e.Time {
		s.counts.RolledBack += uint64(s.store.Rollback(cut))
	}
	for client := range s.sessions {
		s.copyOnWrite(client)
		s.rollBackSession(s.sessions[client], cut)
	}
	for _, r := range s.recent.list {
		if r.Time < cut {
			e.Committed = append(e.Committed, twopc.Vote{ID: r.ID, Time: r.Time})
		}
	}
	slices.SortFunc(e.Committed, func(a, b twopc.Vote) int { return a.ID.Compare(b.ID) })
	s.recent = recentCommits{}
	return Result{Status: txn.StatusNone}
}

// rollBackSession removes the records of what was committed or prepared from a time on.
func (s *State) rollBackSession(of *session, cut txn.Timestamp) {
	of.records = slices.DeleteFunc(of.records, func(r *record) bool {
		prepared := r.status == txn.StatusYes
		if r.time < cut || !prepared && r.status != txn.StatusCommitted {
			if prepared {
				s.freeze(r)
			}
			return false
		}
		if prepared {
			s.locks.Unlock(r.id)
		}
		s.orphans.Delete(r.id)
		s.digest -= r.digest()
		s.records--
		return true
	})
	s.prune(of)
}
