package participant

import (
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Replay of old logs. No shard serves below [feature.Oldest]. But journals and backups have entries
// of lower levels, and each must have the effect that it had when it was written. This file says
// how those entries differ from today's.

// meaning is what entries mean at a feature level. All its methods are false from [feature.Oldest]
// on, so a reader of today's rules can skip the branches that they guard.
type meaning wire.Level

func (m meaning) before(level wire.Level) bool { return wire.Level(m) < level }

// forgetsCommits: the shard remembers no recent commits, and does not roll back after a loss.
func (m meaning) forgetsCommits() bool { return m.before(feature.Rollback) }

// onlySets: every write sets its key, whatever its operation.
func (m meaning) onlySets() bool { return m.before(feature.Operations) }

// lacksExpiry: no key expires, reserved keys are unknown, the clock does not follow the stamps
// of clients, and a snapshot has no history for watches.
func (m meaning) lacksExpiry() bool { return m.before(feature.Expiry) }

// usesXXH64: XXH64 is the hash of large commands and values.
func (m meaning) usesXXH64() bool { return m.before(feature.XXH3) }

// followsWallClocks: there is no steady clock. Times to live and sessions follow the
// shard's clock, and steps of the wall clocks are not recorded.
func (m meaning) followsWallClocks() bool { return m.before(feature.Disks) }

// ignoresParts: a merged transaction has one stamp for all its parts.
func (m meaning) ignoresParts() bool { return m.before(feature.Parts) }

// lacksUsers: commands with user records or a credential are skipped.
func (m meaning) lacksUsers() bool { return m.before(feature.Users) }

// hasBasicLimits: commands beyond the basic limits are skipped, and operations fail at
// those limits.
func (m meaning) hasBasicLimits() bool { return m.before(feature.Large) }

// hasFixedSlots: the slots are those of the bootstrap, and commands about them are skipped.
func (m meaning) hasFixedSlots() bool { return m.before(feature.Slots) }

// lacksSums: the parts of a transaction do not add to one key, a refused transaction does
// not raise the low-water mark, and locked keys count for the limits of a Sweep.
func (m meaning) lacksSums() bool { return m.before(feature.Sums) }

// ignoresUnfinished: the low-water mark passes no unfinished transaction.
func (m meaning) ignoresUnfinished() bool { return m.before(feature.Whole) }

// ignoresExpiryOf: an addition gives no expiry to a key that it creates.
func (m meaning) ignoresExpiryOf(op txn.Operation) bool {
	return m.before(feature.Whole) && op == txn.OpAdd
}

// sparesNothing: a Sweep also deletes the keys of turns.
func (m meaning) sparesNothing() bool { return m.before(feature.Turns) }

// lacksHotKeys: a last Prepare only votes, and a Sweep does not name its keys.
func (m meaning) lacksHotKeys() bool { return m.before(feature.HotKeys) }

// lacksOperation: an addition with bounds and the strict operations are malformed.
func (m meaning) lacksOperation(op txn.Operation) bool {
	return m.before(feature.HotKeys) && (op == txn.OpAddWithin || op == txn.OpAddStrict || op == txn.OpAppendStrict)
}

// bindsAllVotes: no vote can be withdrawn.
func (m meaning) bindsAllVotes() bool { return m.before(feature.Withdraw) }

// lacksGates: a restore cannot close a shard.
func (m meaning) lacksGates() bool { return m.before(feature.Gate) }

// lacksRequirements: a transaction cannot require a version.
func (m meaning) lacksRequirements() bool { return m.before(feature.Gate) }

// TooOldFor reports whether a command has reserved keys, user records, a credential or a gate
// before the level allows them. Older versions cannot read such a command, so all members must skip
// it.
func (r *Reader) TooOldFor(c Command) bool {
	if tooOldForSlots(r, c) {
		return true
	}
	if _, isGate := c.(*setGate); isGate {
		return meaning(r.level).lacksGates()
	}
	if !meaning(r.level).lacksUsers() {
		return false
	}
	if _, users := c.(*setUser); users || CredentialOf(c) != 0 {
		return true
	}
	if !meaning(r.level).lacksExpiry() {
		return false
	}
	t, ok := c.(Transaction)
	return ok && t.Work().HasReservedKeys()
}

// CheckBasic returns a [txn.LimitError] if a command of so many bytes needs [feature.Large].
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

// tooOldForSlots reports whether a version without moves skips a command that this one can read.
func tooOldForSlots(r *Reader, c Command) bool {
	if !meaning(r.level).hasFixedSlots() {
		return false
	}
	if t, ok := c.(Transaction); ok {
		return OwnershipOf(t) != 0 && !r.Owns(t.Work())
	}
	_, about := c.(interface{ needsSlotsLevel() })
	return about
}

// withoutExpiry returns the writes of work as a version without expiry reads them.
func withoutExpiry(work *txn.Work) *txn.Work {
	writes := slices.Clone(work.Writes)
	for i := range writes {
		writes[i].Expiry = 0
	}
	return &txn.Work{Writes: writes}
}

// readsAtLevel returns work as a shard at a level must validate it. Below [feature.Gate], a
// requirement is the read of a value that does not exist, as it is for older versions of the
// program. Only a merge of proposals could log one there.
func readsAtLevel(level wire.Level, work *txn.Work) *txn.Work {
	if !meaning(level).lacksRequirements() || !work.HasRequirements() {
		return work
	}
	old := *work
	old.Reads = slices.Clone(work.Reads)
	for i := range old.Reads {
		if r := &old.Reads[i]; r.IsRequirement() {
			r.At = txn.Position{}
		}
	}
	return &old
}
