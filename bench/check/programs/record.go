package programs

import (
	"context"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
)

// Recorder takes what a worker has seen, and knows what the faults of the run excuse.
type Recorder interface {
	// Begin starts the record of a transaction that begins now.
	Begin(client int) Record
	// Violation reports something that the cluster must never show.
	Violation(format string, args ...any)
	// Tolerates reports whether a call may return an error that no failure of a node explains.
	Tolerates(err error) bool
	// Damage says what the cluster may have lost so far.
	Damage() Damage
}

// Damage says how much a cluster may have lost.
type Damage uint8

// The degrees of Damage.
const (
	Intact Damage = iota
	Cut           // a power loss has taken whole transactions
	Lost          // acknowledged writes are missing
	Torn          // and a shard has gone on from an old copy
)

// Record is a transaction that is being recorded.
type Record interface {
	// Options returns further options for the transaction.
	Options(readOnly bool) []client.Option
	// Pipelined returns the option of that name. The attempts may then read any mix of values.
	Pipelined() client.Option
	// Reset begins another run. The one before had no effect.
	Reset()
	// Op adds operations to the history.
	Op(ops ...check.Op)
	// Used reports a use of keys, also one that has failed or that the history omits.
	Used(u Use)
	// Seal is called after the last operation of an attempt, before it can take effect. It may add
	// writes to tx, which is nil for a call that is a transaction by itself.
	Seal(ctx context.Context, tx *client.Txn) error
	// End records the end of the transaction.
	End(r Result)
}

// Result is how a transaction has ended.
type Result struct {
	Outcome check.Outcome
	Err     error
	// Queried means that the worker has asked for the outcome.
	Queried bool
}

// Use is what one call has done with keys.
type Use struct {
	Kind UseKind
	// Prefix is that of all keys that a scan or a watch selects. Keys are those that it has found.
	Prefix string
	Keys   []string
	// Values belong to Keys. Answered means that the shards have sent them.
	Values   []check.Value
	Answered bool
}

// UseKind is a kind of call.
type UseKind string

// The kinds of calls. A Get is a read that is linearizable by itself.
const (
	UseGet   UseKind = "get"
	UseRead  UseKind = "read"
	UseScan  UseKind = "scan"
	UseWatch UseKind = "watch"
	UseWrite UseKind = "write"
)
