package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/topology"
)

// Errors of this package wrap one of these. Test for them with [errors.Is].
var (
	// ErrNotFound means that the key does not exist.
	ErrNotFound = errors.New("not found")
	// ErrConflict means that another transaction has changed what this one has read, or that those
	// keys have moved to another shard. Nothing was applied. Retry it as a new transaction.
	ErrConflict = errors.New("conflict with another transaction")
	// ErrConditionFailed means that a key does not have the value that a PutIfAbsent or
	// CompareAndSwap expects, or the version that a Require expects, or that the sum of an
	// AddWithin is out of its bounds. Nothing was applied.
	ErrConditionFailed = errors.New("the value is not the expected one")
	// ErrNotNumber means that an Add has found a value that is not an integer of 64 bits, as
	// decimal text. Nothing was applied.
	ErrNotNumber = errors.New("the value is not an integer of 64 bits")
	// ErrOutcomeUnknown means that the transaction may have committed or may still commit. See
	// [Client.Outcome].
	ErrOutcomeUnknown = errors.New("outcome unknown")
	// ErrTooLarge means that a key, a value or a transaction exceeds a limit. Nothing was applied.
	ErrTooLarge = errors.New("too large")
	// ErrInvalid means that the request is invalid, for example because a key is empty. Nothing was
	// applied.
	ErrInvalid = errors.New("invalid request")
	// ErrReservedKey means that a key begins with byte 0. Such keys are reserved, and scans skip
	// them. The error is an [ErrInvalid], too.
	ErrReservedKey = errors.New("keys that begin with byte 0 are reserved")
	// ErrTxnDone means that the transaction was committed or rolled back before.
	ErrTxnDone = errors.New("transaction is done")
	// ErrReadOnly means that a function passed to [Client.View] tried to write.
	ErrReadOnly = errors.New("read-only transaction")
	// ErrUnavailable means that a shard was not reachable or could not serve before the context
	// ended, or that a restore has closed it. Nothing was applied.
	ErrUnavailable = errors.New("unavailable")
	// ErrDataLoss means that a shard has lost its data. It is closed until a node that has the data
	// is back, or an operator decides with `anode recover`. Nothing was applied, unless the error
	// is also an [ErrOutcomeUnknown].
	ErrDataLoss = errors.New("data loss")
	// ErrOverloaded means that a limit of this client or of a shard refused the request, or kept it
	// waiting until its context ended or the client was closed. The error text names the limit.
	// Nothing was applied. If a shard is out of memory or disk space, delete data or give its nodes
	// more.
	ErrOverloaded = errors.New("overloaded")
	// ErrTooOld means that the shards no longer keep values of the requested time, or the changes
	// after a stamp.
	ErrTooOld = errors.New("too old")
	// ErrClock means that a shard cannot tell what it held at a time of day, because its clock was
	// wrong then. [Client.Snapshot] and reads of the present do not depend on clocks. It also
	// means that a stamp is more than a second ahead of a shard's clocks, see [StampTo].
	ErrClock = errors.New("the shard cannot tell what it held at that time of day")
	// ErrUnsupported means that the request needs a feature that the cluster does not have, such as
	// users without encryption, or one above the setting feature-level. Nothing was applied.
	ErrUnsupported = errors.New("not supported yet")
	// ErrDenied means that the user has no permission for a key, or that its credential is revoked.
	// The error text names the user and the key. Nothing was applied, and retrying does not help
	// until an admin changes the permissions. From [Client.Outcome] it is also an
	// [ErrOutcomeUnknown], and says nothing about the transaction.
	ErrDenied = errors.New("denied")
	// ErrClosed means that the client is closed. Nothing was applied.
	ErrClosed = errors.New("client is closed")
	// ErrInternal means that an answer of a server contradicts what this client knows. Either there
	// is a bug, or two clients have the same ID.
	ErrInternal = errors.New("internal error")
)

// Error is the type of the errors of calls.
type Error struct {
	// Op is the operation: "get", "put", "commit", ...
	Op string
	// Key is the key of the operation, or the one with the conflict. It may be empty.
	Key string
	// Shard is the shard where the operation failed, or -1 if it is not known.
	Shard int64
	// Txn identifies the transaction if it was sent. Pass it to [Client.Outcome].
	Txn TxnID
	// Attempts is the number of attempts.
	Attempts int
	// Kind is one of the errors above, or the error of a cancelled context.
	Kind error
	// Cause is the last obstacle, such as "shard 2: leader not ready", or nil.
	Cause error
	// Context is the error of the context, if it ended the operation.
	Context error

	// stalled means that the call has waited for an outage, or for [times.DownAfter] and not for
	// its turn.
	stalled bool
}

func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "anode: %s", e.Op)
	if e.Key != "" {
		fmt.Fprintf(&b, " %.64q", e.Key)
	}
	if e.Shard >= 0 {
		fmt.Fprintf(&b, " at %v", topology.ID(e.Shard))
	}
	fmt.Fprintf(&b, ": %v", e.Kind)
	if e.Attempts > 1 {
		fmt.Fprintf(&b, " after %d attempts", e.Attempts)
	}
	if e.Txn != (txn.ID{}) && errors.Is(e.Kind, ErrOutcomeUnknown) {
		fmt.Fprintf(&b, " (transaction %v)", e.Txn)
	}
	for _, more := range []error{e.Cause, e.Context} {
		if more != nil && !errors.Is(e.Kind, more) {
			fmt.Fprintf(&b, ": %v", more)
		}
	}
	return b.String()
}

// Unwrap returns Kind, Cause and Context, as far as they are set.
func (e *Error) Unwrap() []error {
	return slices.DeleteFunc([]error{e.Kind, e.Cause, e.Context}, func(err error) bool { return err == nil })
}

func newError(op, key string, kind, cause error) *Error {
	return &Error{Op: op, Key: key, Shard: -1, Kind: kind, Cause: cause}
}

// Obstacle is an [Error.Cause] that comes from a server or the network.
type Obstacle struct{ coordinator.Cause }

func (o Obstacle) Error() string { return o.String() }

// Is makes every error an [ErrDataLoss] whose cause is a shard without its data.
func (o Obstacle) Is(target error) bool {
	return target == ErrDataLoss && o.Reason == txn.ReasonDataLoss || target == gate.ErrRestoring && o.Reason == txn.ReasonRestoring
}

// explain adds what the client knows about the cause to the error of a call: that the client has
// ended, that a node does not accept its key, or that TCP seems to be blocked.
func (c *Client) explain(e *Error) *Error {
	if e.Context == nil || c.conn.Ended() != nil {
		return c.blameEnd(e)
	}
	if hint := c.conn.Hint(); hint != nil {
		if e.Cause != nil {
			hint = fmt.Errorf("%w; %w", e.Cause, hint)
		}
		e.Cause = hint
	}
	return e
}

// closed returns the error of a call that a client refuses because it has ended.
func (c *Client) closed(op, key string) *Error {
	cause := c.conn.Ended()
	return newError(op, key, endKind(cause), cause)
}

// endKind returns the kind of errors after the end of a connection. Its cause is nil after Close.
func endKind(cause error) error {
	if errors.Is(cause, login.ErrRevoked) {
		return ErrDenied
	}
	return ErrClosed
}

// blameEnd gives the true cause to the error of a call that the connection's end has cancelled.
func (c *Client) blameEnd(e *Error) *Error {
	cause := c.conn.Ended()
	if cause == nil || !hasKind(e, ErrUnavailable, ErrOverloaded, ErrOutcomeUnknown) {
		return e
	}
	e.Cause, e.Shard = cause, -1
	if !hasKind(e, ErrOutcomeUnknown) {
		e.Kind = endKind(cause)
	}
	return e
}

// failureOf returns the error for a call that has not succeeded.
func (c *Client) failureOf(ctx context.Context, k *conn.Call, op, key string) *Error {
	e := c.explain(failure(op, key, &k.Done, ctx.Err()))
	e.stalled = !isConflict(e) && (k.Done.Outage || k.Done.Cause.Reason == txn.ReasonStranded || c.conn.Age(k) >= times.DownAfter)
	return e
}

// failure returns the error for an unsuccessful completion.
func failure(op, key string, done *coordinator.Completion, ctxErr error) *Error {
	if done.Result == coordinator.ResultFailed {
		e := operationError(op, string(done.Key), done.Failure)
		e.Txn, e.Shard = done.ID, int64(done.Shard)
		return e
	}
	e := newError(op, key, cmp.Or(resultKinds[done.Result], contextKind(ctxErr)), nil)
	e.Txn = done.ID
	switch done.Result {
	case coordinator.ResultRejected:
		e.Kind = cmp.Or(rejectionKinds[done.Cause.Reason], ErrUnavailable)
	case coordinator.ResultMoved:
		if ctxErr == nil {
			e.Kind = errMoved
		}
	case coordinator.ResultForgotten:
		e.Cause = errForgotten
	}
	if done.Cause != (coordinator.Cause{}) {
		e.Cause = Obstacle{done.Cause}
		if done.Cause.Group < topology.Slots { // otherwise the key has no owner
			e.Shard = int64(done.Cause.Group)
		}
	}
	if done.Blocked {
		e.Cause = errBlocked
	}
	if reason := done.Cause.Reason; done.Blocked && (reason == txn.ReasonLocked || reason == txn.ReasonStranded) {
		e.Cause = fmt.Errorf("%w: %w", errBlocked, Obstacle{done.Cause})
	}
	e.endedBy(ctxErr)
	if done.Result == coordinator.ResultCancelled && done.Cause.Reason == txn.ReasonQueued && ctxErr != nil {
		e.Kind = ErrConflict
	}
	if errors.Is(e.Kind, ErrDenied) {
		e.Cause = errors.New(done.Cause.Detail)
	}
	if len(done.Key) > 0 {
		e.Key, e.Shard = string(done.Key), int64(done.Shard)
	}
	if done.Cause.Reason == txn.ReasonStranded { // the error names the shard that is at fault
		e.Shard = int64(done.Cause.Group)
	}
	return e
}

// The kinds of errors for the results of calls, and for the reasons of rejections.
var (
	resultKinds = map[coordinator.Result]error{
		coordinator.ResultConflict:   ErrConflict,
		coordinator.ResultUnknown:    ErrOutcomeUnknown,
		coordinator.ResultForgotten:  ErrOutcomeUnknown,
		coordinator.ResultOverloaded: ErrOverloaded,
		coordinator.ResultMismatch:   ErrInternal,
	}
	rejectionKinds = map[txn.Reason]error{
		txn.ReasonTooLarge:    ErrTooLarge,
		txn.ReasonMalformed:   ErrInvalid,
		txn.ReasonTooOld:      ErrTooOld,
		txn.ReasonClock:       ErrClock,
		txn.ReasonOutOfMemory: ErrOverloaded,
		txn.ReasonDataLoss:    ErrDataLoss,
		txn.ReasonDenied:      ErrDenied,
	}
)

// endedBy records the error of the call's context, which may be nil. A commit that has only waited
// for a lock then ends as a read of that key does: nobody has changed its keys.
func (e *Error) endedBy(ctxErr error) {
	e.Context = ctxErr
	if _, waited := errors.AsType[Obstacle](e.Cause); ctxErr != nil && waited && errors.Is(e.Cause, errBlocked) {
		e.Kind = contextKind(ctxErr)
	}
}
