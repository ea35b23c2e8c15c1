package runner

import (
	"context"
	"errors"

	"github.com/anodekv/anode/bench/workload"
)

// Store is one client's access to a store. It is used by one goroutine at a time.
type Store interface {
	// Do executes an operation, with all its reads and writes in one transaction. It must not keep
	// op.
	Do(ctx context.Context, op *workload.Op) Outcome
}

// Outcome is the result of an operation.
type Outcome struct {
	// Retries is how often the transaction was retried after conflicts.
	Retries int
	// Missing is the number of keys that were read and do not exist.
	Missing int
	// Err is nil if the operation has committed, and [ErrAborted] if it was given up after
	// conflicts. After other errors the outcome may be unknown.
	Err error
}

// ErrAborted says that a transaction was given up after conflicts and had no effect.
var ErrAborted = errors.New("given up after conflicts")

// ErrStalled says that a run has no result because no operation began in the time measured.
var ErrStalled = errors.New("none, because no operation began")
