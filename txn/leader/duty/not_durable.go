package duty

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// NotDurable has the commits that a shard has made as the last participant, until f+1 disks have
// them. If a power loss takes one, the other participants abort, and whoever has read it here has
// half of a transaction. Later writes may follow from it, so none of them is durable, either.
//
// docs/design/durability.md says what a leader does about that.
type NotDurable struct{ commits []notDurableCommit }

type notDurableCommit struct {
	// Versions are not durable from the op from on, and from time on, until the disks have the op
	// until.
	from, until wire.Op
	time        txn.Timestamp
}

// Has reports whether the versions of an op are not durable.
func (u *NotDurable) Has(op wire.Op) bool { return len(u.commits) > 0 && op >= u.commits[0].from }

// DurableThrough returns the timestamp up to which everything is durable.
func (u *NotDurable) DurableThrough() txn.Timestamp {
	if len(u.commits) == 0 {
		return twopc.Never
	}
	return u.commits[0].time - 1
}

// LastOp returns the op that the disks must reach for all to be durable, or 0.
func (u *NotDurable) LastOp() wire.Op {
	if len(u.commits) == 0 {
		return 0
	}
	return u.commits[len(u.commits)-1].until
}

// SetDiskOp sets the disk op, which makes commits durable.
func (s *Shard) SetDiskOp(op wire.Op) {
	s.Disk = DiskOp{Set: true, Op: op}
	for len(s.NotDurable.commits) > 0 && s.NotDurable.commits[0].until <= op {
		s.NotDurable.commits = s.NotDurable.commits[1:]
	}
}

// NoteCommits takes the results of the entry that has just been applied.
func (s *Shard) NoteCommits(results []participant.Result) {
	for i := range results {
		if r := &results[i]; r.Voted && r.Status == txn.StatusCommitted {
			s.doubt(s.State.Applied(), r.Time)
			return
		}
	}
}

// DoubtLog is for a new leader, which does not know what its predecessor has committed last.
func (s *Shard) DoubtLog() {
	if time := (participant.Locks{Reader: s.State}).Unproven(); time != 0 {
		s.doubt(0, time)
	}
}

func (s *Shard) doubt(from wire.Op, time txn.Timestamp) {
	if applied := s.State.Applied(); !s.Disk.Covers(applied) {
		s.NotDurable.commits = append(s.NotDurable.commits, notDurableCommit{from, applied, time})
	}
}

// Proof returns [twopc.Advance.Durable] if the leader knows more than the log, and otherwise 0.
func (s *Shard) Proof() txn.Timestamp {
	unproven := participant.Locks{Reader: s.State}.Unproven()
	durable := min(s.State.Clock(), s.NotDurable.DurableThrough())
	if unproven == 0 || durable < unproven {
		return 0
	}
	return durable
}

// TouchesNotDurable reports whether work may use a version that is not durable. Each range may.
func (s *Shard) TouchesNotDurable(work *txn.Work) bool {
	if len(s.NotDurable.commits) == 0 {
		return false
	}
	notDurable := func(key []byte) bool {
		v := s.State.Value(key)
		return s.NotDurable.Has(s.LastChange(key, &v))
	}
	return len(work.Ranges) > 0 ||
		slices.ContainsFunc(work.Reads, func(r txn.Read) bool { return notDurable(r.Key) }) ||
		slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return notDurable(w.Key) })
}

// LastChange returns an op after which a key has not changed. v is its present value.
func (s *Shard) LastChange(key []byte, v *txn.Value) wire.Op {
	if v.Found {
		return v.At.Op
	}
	if tombstone, ok := s.State.Store().Latest(key); ok {
		return tombstone.At.Op
	}
	return s.State.Store().Floor().Op // its tombstone may have been removed
}
