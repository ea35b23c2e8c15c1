package txn

import (
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
)

// operation is all that clients, leaders and replicas know about an [Operation]. The tests compare
// each property with what evaluate does.
type operation struct {
	// level is the feature level from which on shards evaluate it. It is 0 if all shards that serve
	// do. Old logs may lack even such an operation, see txn/participant/replay.go.
	level wire.Level
	// relative means that the new value depends on the old one, and keeps its expiry. It adds a
	// number to the old value, appends to it, or does neither.
	relative, adds, appends bool
	// strict means that only a shard evaluates it. A client does not combine it with another write.
	strict bool
	// evaluate is [Write.Evaluate]. It gets a copy, because a pointer would move each caller's
	// write to the heap.
	evaluate func(w Write, now []byte, found bool, expiry Expiry) (Write, Failure)
	// sum returns what the shard reports about the new value. It is nil if that is nothing.
	sum func(value []byte) int64
}

// operations has a row for each operation. docs/recipes.md says how to add one.
var operations = [...]operation{
	OpSet: {
		evaluate: evaluateSet,
	},
	OpAdd: {
		relative: true, adds: true,
		evaluate: evaluateAdd, sum: numberIn,
	},
	OpAppend: {
		relative: true, appends: true,
		evaluate: evaluateAppend,
	},
	OpIfAbsent: {
		evaluate: evaluateIfAbsent,
	},
	OpIfEqual: {
		evaluate: evaluateIfEqual,
	},
	OpAddWithin: {
		relative: true, adds: true,
		evaluate: evaluateWithin, sum: numberIn,
	},
	OpAddStrict: {
		relative: true, adds: true, strict: true,
		evaluate: evaluateStrictAdd, sum: numberIn,
	},
	OpAppendStrict: {
		relative: true, appends: true, strict: true,
		evaluate: evaluateStrictAppend, sum: lengthOf,
	},
}

// unknownOperation stands for all other numbers, which anybody can send.
var unknownOperation = operation{
	evaluate: func(Write, []byte, bool, Expiry) (Write, Failure) { return Write{}, FailureMalformed },
}

func (o Operation) row() *operation {
	if int(o) < len(operations) {
		return &operations[o]
	}
	return &unknownOperation
}

// Level returns the feature level from which on shards evaluate the operation. It is 0 if all
// shards that serve do.
func (o Operation) Level() wire.Level { return o.row().level }

// MissingLevel returns a feature level that an operation needs and a shard at a level lacks, or 0.
func (w *Work) MissingLevel(level wire.Level) wire.Level {
	for i := 0; level < feature.Newest && i < len(w.Writes); i++ {
		if needed := w.Writes[i].Op.Level(); needed > level {
			return needed
		}
	}
	return 0
}

// Relative reports whether the new value depends on the old one. Otherwise it is known if the
// transaction commits.
func (w *Write) Relative() bool { return w.Op.row().relative }

// Adds reports whether the write is an addition, with or without bounds.
func (w *Write) Adds() bool { return w.Op.row().adds }

// Appends reports whether the write appends to the value.
func (w *Write) Appends() bool { return w.Op.row().appends }

// IsStrict reports whether only a shard evaluates the write, as with [OpAddStrict] and
// [OpAppendStrict].
func (w *Write) IsStrict() bool { return w.Op.row().strict }

// HasSum reports whether the shard returns a sum for the write.
func (w *Write) HasSum() bool { return w.Op.row().sum != nil }

// Sum returns the sum of a write that has one, for the value that [Write.Evaluate] has returned.
func (w *Write) Sum(value []byte) int64 { return w.Op.row().sum(value) }

// Evaluate returns the [OpSet] that has the same effect as w on a key that holds now, with an
// expiry. If w cannot be executed, the Failure is not 0. The result may share memory with w, but
// not with now.
func (w *Write) Evaluate(now []byte, found bool, expiry Expiry) (Write, Failure) {
	return w.Op.row().evaluate(*w, now, found, expiry)
}
