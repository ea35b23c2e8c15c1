package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// Update runs fn as a transaction and commits it. If another transaction has changed what fn has
// read, Update runs fn again, until the context ends. So fn should have no other side effects.
// Transactions that contend for a key take turns, the oldest first, or pause for increasing times.
// Update does not repeat a transaction with an unknown outcome.
//
// Use tx for everything that belongs to the transaction. Writes that fn makes with the Client take
// effect at once, in each run. If they change what tx has read, every run ends with a conflict.
//
// If fn returns an error, Update rolls the transaction back and returns this error unchanged.
// Before that it validates what fn has read, and runs fn again if it was outdated. If fn panics,
// the transaction is rolled back.
func (c *Client) Update(ctx context.Context, fn func(ctx context.Context, tx *Txn) error, opts ...Option) error {
	return c.run(ctx, "update", false, fn, opts)
}

// View is [Client.Update] for functions that only read. Everything that fn reads is from one
// moment. If fn reads all its keys in one call, View usually takes a single round trip. It needs a
// second one if the keys are in several shards, and one of them has changed since this client last
// read from its shard. Writes fail with [ErrReadOnly].
func (c *Client) View(ctx context.Context, fn func(ctx context.Context, tx *Txn) error, opts ...Option) error {
	return c.run(ctx, "view", true, fn, opts)
}

func (c *Client) run(ctx context.Context, op string, readOnly bool, fn func(context.Context, *Txn) error, opts []Option) error {
	if fn == nil {
		return newError(op, "", ErrInvalid, errors.New("there is no function to run"))
	}
	o, err := parseOptions(op, readOnly, opts)
	if err != nil {
		return err
	}
	var place *queuePlace
	began, atOnce := time.Now(), false
	return c.retry(ctx, Op{Name: op}, o, &atOnce, func(ctx context.Context) (bool, error) {
		tx := &Txn{c: c, readOnly: readOnly, staleness: o.staleness, place: place, stamp: o.stamp}
		again, err := c.attempt(ctx, tx, fn)
		if conflict, ok := asError(err); ok && again && !readOnly && !errors.Is(err, errReadMoved) {
			place, atOnce = tx.placeAfter(conflict, began, o.priority)
		}
		if !errors.Is(tx.failed, ErrClock) && (o.staleness == 0 || !c.lostByMove(tx.failed, tx.at)) {
			return again, err
		}
		// The shard cannot tell what it held at that time of day. The present is recent enough.
		o.staleness = 0
		return c.attempt(ctx, &Txn{c: c, readOnly: readOnly}, fn)
	})
}

// attempt runs fn once. It reports whether the transaction met a conflict, so that it can be
// repeated.
func (c *Client) attempt(ctx context.Context, tx *Txn, fn func(context.Context, *Txn) error) (again bool, err error) {
	defer tx.Rollback() // also if fn panics
	if err := fn(ctx, tx); err != nil {
		return c.validateError(ctx, tx, err)
	}
	if tx.done {
		return false, newError("commit", "", ErrTxnDone, errors.New("the function must not commit or roll back the transaction"))
	}
	err = tx.Commit(ctx)
	return isConflict(err), err
}

// validateError returns fn's own error, unless fn has read outdated values. The error may be a
// consequence of those.
func (c *Client) validateError(ctx context.Context, tx *Txn, err error) (again bool, _ error) {
	if tx.done || tx.failed != nil || tx.valid || ctx.Err() != nil {
		return false, err
	}
	if e := tx.send(ctx, false); isConflict(e) {
		return true, e
	}
	return false, err
}

// asError returns err if this package has just created it. It does not unwrap: an error that the
// caller's function has wrapped or passed on is not changed.
func asError(err error) (*Error, bool) {
	e, ok := err.(*Error) //nolint:errorlint // see above
	return e, ok
}

func isConflict(err error) bool { return hasKind(err, ErrConflict) }

// hasKind reports whether err is an error that this package has just created, of one of some kinds.
func hasKind(err error, kinds ...error) bool {
	e, ok := asError(err)
	return ok && slices.Contains(kinds, e.Kind)
}

// retry repeats a transaction while it meets conflicts and the options allow it. If atOnce is not
// nil, try sets it to say that the next attempt waits at the leader and needs no pause.
func (c *Client) retry(ctx context.Context, op Op, o options, atOnce *bool, try func(context.Context) (again bool, err error)) error {
	_, err := observe(ctx, c, op, func(ctx context.Context, r *Result) (struct{}, error) {
		return struct{}{}, c.attempts(ctx, op, o, atOnce, try, r)
	})
	return err
}

// attempts is retry. It records the attempts in r, if that is not nil.
func (c *Client) attempts(ctx context.Context, op Op, o options, atOnce *bool, try func(context.Context) (again bool, err error), r *Result) error {
	var backoff txn.Backoff
	for n := 1; ; n++ {
		began := time.Now()
		again, err := try(ctx)
		for again && errors.Is(err, errReadMoved) && ctx.Err() == nil { // it costs no attempt
			again, err = try(ctx)
		}
		e, ok := asError(err)
		if ok && e.Op == "commit" {
			e.Op, e.Attempts = op.Name, n
		}
		if r != nil {
			r.Attempts = n
			r.record(err)
		}
		if !again || n == o.attempts {
			return err
		}
		if atOnce != nil && *atOnce && n <= txn.QueuedRetries && ctx.Err() == nil {
			c.retries.Add(1)
			continue
		}
		pause := backoff.Next(wire.Duration(time.Since(began)), rand.Float64())
		if ctxErr := sleep(ctx, o.scale(time.Duration(pause))); ctxErr != nil {
			e.Context = ctxErr
			return err
		}
		c.retries.Add(1)
	}
}

// sleep sleeps for d. If the context ends first, it returns the context's error. If the deadline is
// earlier, it does so at once.
func sleep(ctx context.Context, d time.Duration) error {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < d {
		return context.DeadlineExceeded
	}
	if !wait.Sleep(ctx, d) {
		return ctx.Err()
	}
	return nil
}
