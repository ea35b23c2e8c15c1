package txn

import (
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// A key's version is the commit timestamp of its value. Unlike the [Position] that a read
// validates, it moves with the key, and users see it. docs/design/transactions.md says why it names
// only one value.
//
// A requirement is the condition that a key has a version. It travels among the reads of a [Work],
// so it has their permissions, locks and conflicts. But the shard evaluates it like an operation:
// when no other transaction has locked the key, and with [FailureCondition] if it is false.

// Require returns the requirement that a key has a version. With 0, the key must not exist.
//
// It has the form of a read that has found a value between two ops, where none is. So a shard that
// does not know requirements votes no.
func Require(key []byte, version Timestamp) Read {
	return Read{Key: key, Found: true, At: After(wire.Op(version))}
}

// IsRequirement reports whether the read is a result of [Require].
func (r *Read) IsRequirement() bool { return r.Found && r.At.Index == math.MaxUint32 }

// Required returns the version of a requirement.
func (r *Read) Required() Timestamp { return Timestamp(r.At.Op) }

// HasRequirements reports whether one of the reads is a requirement.
func (w *Work) HasRequirements() bool {
	return slices.ContainsFunc(w.Reads, func(r Read) bool { return r.IsRequirement() })
}

// NeedsLog reports whether only a command can commit the work. Otherwise a validation does. That
// would evaluate the requirements of several shards at different instants.
func (w *Work) NeedsLog() bool { return len(w.Writes) > 0 || w.HasRequirements() }
