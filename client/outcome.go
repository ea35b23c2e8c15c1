package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
)

// Outcome is what became of a transaction.
type Outcome uint8

const (
	// Pending means that the outcome is not decided or not known yet.
	Pending Outcome = iota
	// Committed means that the transaction took effect.
	Committed
	// Aborted means that the transaction had no effect and never will.
	Aborted
	// Forgotten means that the transaction has ended and that nobody knows the outcome any more.
	// Either all of its writes were applied or none.
	Forgotten
)

func (o Outcome) String() string {
	return [...]string{"pending", "committed", "aborted", "no longer known"}[o]
}

// errForgotten is the cause of the error that comes with [Forgotten].
var errForgotten = errors.New("no longer known: it ended, one way or the other; read what it would have written before you repeat it")

// Outcome returns what became of a transaction after [ErrOutcomeUnknown]. Its ID is in [Error.Txn].
// Outcome waits until the outcome is known. If the context ends first, it returns Pending.
//
// Ask soon, and ask the client that ran the transaction. The shards keep an outcome until this
// client knows it, or is closed, or was silent for 10 minutes. The client keeps the last 1024
// outcomes that its callers did not get. After that, Outcome returns Forgotten and an error that
// wraps [ErrOutcomeUnknown]. This does not mean that the transaction failed. It may have committed.
//
// Outcome can also be called for a transaction of another client, for instance after a crash. It
// then ends the transaction: if a shard has not prepared it yet, it is aborted. Only the same user
// or an admin may ask. Other users get an error that is [ErrDenied] and [ErrOutcomeUnknown].
func (c *Client) Outcome(ctx context.Context, id TxnID) (Outcome, error) {
	if id == (txn.ID{}) {
		return Pending, newError("outcome", "", ErrInvalid, errors.New("the ID is empty: take it from Error.Txn of an unknown outcome"))
	}
	return observe(ctx, c, Op{Name: "outcome"}, func(ctx context.Context, _ *Result) (Outcome, error) {
		k := c.conn.NewCall(conn.Outcome)
		k.Outcome = id
		if err := c.do(ctx, k, "outcome", ""); err != nil {
			return Pending, err
		}
		defer c.conn.Release(k)
		switch done := &k.Done; {
		case done.Result == coordinator.ResultCommitted:
			return Committed, nil
		case done.Result == coordinator.ResultConflict, done.Result == coordinator.ResultFailed, done.Result == coordinator.ResultRejected:
			return Aborted, nil
		case done.Result == coordinator.ResultForgotten:
			return Forgotten, failure("outcome", "", done, nil)
		case ctx.Err() != nil:
			return Pending, nil
		case done.Cause.Reason == txn.ReasonDenied:
			e := failure("outcome", "", done, nil)
			e.Cause = fmt.Errorf("%w: %s", ErrDenied, done.Cause.Detail)
			return Pending, e
		default:
			e := failure("outcome", "", done, nil)
			if done.Cause == (coordinator.Cause{Detail: done.Cause.Detail}) { // no shard was asked
				e.Shard = -1
			}
			return Pending, c.blameEnd(e)
		}
	})
}
