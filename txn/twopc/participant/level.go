package participant

import (
	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	// FirstLevel is the feature level with which a shard begins.
	FirstLevel = twopc.FirstLevel
	// rollbackLevel is the level from which on shards remember their recent commits, and roll back
	// together after a loss of data.
	rollbackLevel = feature.Rollback
	// MergeLevel is the level from which on all members merge recorded proposals when they begin to
	// lead. Without it there is no fast path, because an older version could lead next.
	MergeLevel = feature.Proposals
	// operationsLevel is the level from which on shards evaluate operations.
	operationsLevel = twopc.OperationsLevel
	// expiryLevel is the level from which on keys expire.
	expiryLevel = twopc.ExpiryLevel
	// watchLevel is the level from which on snapshots have the history, and the clock follows the
	// stamps of clients.
	watchLevel = feature.Expiry
	// xxh3Level is the level from which on large commands and values are hashed with XXH3.
	xxh3Level = feature.XXH3
	// DiskLevel is the level from which on all members report what their disks hold.
	DiskLevel = feature.Disks
	// partsLevel is the level from which on each part of a merged transaction has its own stamp.
	partsLevel = twopc.PartsLevel
	// MembersLevel is the level from which on the members of a shard can change.
	MembersLevel = feature.Members
	// yieldLevel is the level from which on a refused transaction raises the low-water mark.
	yieldLevel = feature.Sums
	// sweepLevel is the level from which on a Sweep passes over any number of locked keys.
	sweepLevel = feature.Sums
	// WholeLevel is the level that a shard takes only when all shards have DiskLevel on disk. From
	// then on no power loss takes a part of a transaction that it has committed.
	WholeLevel = feature.Whole
	// NewestLevel is the newest feature level that this version of the program knows.
	NewestLevel = feature.Newest
)

// Level raises the feature level of the shard. The following commands have the meaning of the new
// level. A replica that does not know the level must give up its state after it.
type Level struct {
	wholeShard
	Message twopc.Level
}

func (c *Level) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	if s.level < xxh3Level && c.Message.To >= xxh3Level {
		s.store.UseXXH3From(at.Op + 1)
	}
	s.level = max(s.level, c.Message.To)
	s.passTime(s.proposed)
	return Result{Status: txn.StatusNone}
}

// Level returns the feature level of the shard.
func (r *Reader) Level() wire.Level { return r.level }

// TooOldFor reports whether a command has reserved keys, user records or a credential before the
// level allows them. Older versions cannot read such a command, so all members must skip it.
func (r *Reader) TooOldFor(c Command) bool {
	if r.tooOldForSlots(c) {
		return true
	}
	if r.level >= twopc.UsersLevel {
		return false
	}
	if _, users := c.(*setUser); users || CredentialOf(c) != 0 {
		return true
	}
	if r.level >= expiryLevel {
		return false
	}
	t, ok := c.(Transaction)
	return ok && t.Work().HasReservedKeys()
}

// CheckBasic returns a [txn.LimitError] if a command of so many bytes needs [twopc.LargeLevel].
// Below that level all members skip it, as older versions do.
func CheckBasic(c Command, bytes int) error {
	if bytes <= txn.BasicEntries { // an entry takes more than a byte
		return nil
	}
	if bytes > txn.BasicCommandBytes {
		return &txn.LimitError{What: "a request", Unit: "bytes", Size: bytes, Limit: txn.BasicCommandBytes}
	}
	t, ok := c.(Transaction)
	if !ok {
		return nil
	}
	var size txn.Size
	size.Add(t.Work())
	return size.CheckBasic(t.Work().Writes)
}
