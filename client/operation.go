package client

import (
	"bytes"
	"context"
	"errors"

	"github.com/anodekv/anode/txn"
)

// Add adds to the number at a key and returns the sum. Numbers are stored as decimal text and must
// fit an int64. A key that does not exist counts as 0. The key keeps its expiry.
//
// The shard adds, so concurrent calls do not conflict. Each call takes effect once: after
// [ErrOutcomeUnknown], ask [Client.Outcome] before you retry it.
func (c *Client) Add(ctx context.Context, key string, delta int64) (sum int64, err error) {
	sum, _, err = c.operate(ctx, "add", key, txn.Write{Op: txn.OpAdd, Value: txn.Number(delta)}, nil)
	return sum, err
}

// AddExpiring is [Client.Add] for a counter that must expire, as in a rate limit. It sets the
// expiry only if it creates the key. An existing key keeps its own expiry, or stays without one.
func (c *Client) AddExpiring(ctx context.Context, key string, delta int64, expiry PutOption) (sum int64, err error) {
	w := txn.Write{Op: txn.OpAdd, Value: txn.Number(delta)}
	if w.Expiry, err = parseExpiry("add", key, []PutOption{expiry}); err != nil {
		return 0, err
	}
	sum, _, err = c.operate(ctx, "add", key, w, nil)
	return sum, err
}

// Append appends to the value of a key. A key that does not exist counts as empty. Like
// [Client.Add], concurrent calls do not conflict. The shard copies the whole value each time, so
// keep it short. The key keeps its expiry.
func (c *Client) Append(ctx context.Context, key string, suffix []byte) error {
	_, _, err := c.operate(ctx, "append", key, txn.Write{Op: txn.OpAppend, Value: suffix}, nil)
	return err
}

// PutIfAbsent sets the value of a key that does not exist, and reports whether it did.
func (c *Client) PutIfAbsent(ctx context.Context, key string, value []byte, opts ...PutOption) (stored bool, err error) {
	expiry, err := parseExpiry("put", key, opts)
	if err != nil {
		return false, err
	}
	_, stored, err = c.operate(ctx, "put", key, txn.Write{Op: txn.OpIfAbsent, Value: value, Expiry: expiry}, nil)
	return stored, err
}

// CompareAndSwap sets a key to next if its value is old, and reports whether it did. If old is nil,
// the key must not exist. If next is nil, the key is deleted. Use []byte{} for an empty value.
// After [ErrOutcomeUnknown] the key may have been changed. The new value never expires; for a value
// that expires, use [Txn.CompareAndSwap].
func (c *Client) CompareAndSwap(ctx context.Context, key string, old, next []byte, opts ...Option) (swapped bool, err error) {
	_, swapped, err = c.operate(ctx, "cas", key, compareAndSwap(old, next), opts)
	return swapped, err
}

func compareAndSwap(old, next []byte) txn.Write {
	w := txn.Write{Op: txn.OpIfEqual, Old: old, Value: next, Delete: next == nil}
	if old == nil {
		w.Op = txn.OpIfAbsent
	}
	return w
}

// operate runs one operation as a transaction. done is false if its condition was not met.
func (c *Client) operate(ctx context.Context, op, key string, w txn.Write, opts []Option) (sum int64, done bool, err error) {
	if err := c.checkWrite(op, key, &w, nil); err != nil {
		return 0, false, err
	}
	o, err := parseOptions(op, false, opts)
	if err != nil {
		return 0, false, err
	}
	err = c.retry(ctx, Op{op, key}, o, nil, func(ctx context.Context) (bool, error) {
		tx := c.Begin()
		defer tx.releaseVersions()
		tx.stamp = o.stamp
		_ = tx.write(ctx, op, key, w) // the first write of a key cannot fail
		tx.done = true
		err := tx.commit(ctx)
		if hasKind(err, ErrConditionFailed) {
			return false, nil
		}
		sum, done = tx.Sum(key), err == nil
		return isConflict(err), err
	})
	o.storeVersion()
	return sum, done, err
}

// Add adds to the number at a key at the commit, like [Client.Add]. The transaction does not depend
// on what the key holds, so other transactions can add to it meanwhile. That holds over several
// shards, too, unless the transaction has hot keys in two of them. If the transaction also reads
// the key, the value that it gets includes the sum, and is validated like every other.
//
// [Txn.Sum] returns the result after the commit. If the key does not hold a number, the transaction
// fails with [ErrNotNumber], even if it overwrites or deletes the key afterwards.
func (t *Txn) Add(ctx context.Context, key string, delta int64) error {
	return t.operate(ctx, "add", key, txn.Write{Op: txn.OpAdd, Value: txn.Number(delta)})
}

// AddExpiring is [Txn.Add] with an expiry for a key that it creates, like [Client.AddExpiring].
func (t *Txn) AddExpiring(ctx context.Context, key string, delta int64, expiry PutOption) error {
	return t.operate(ctx, "add", key, txn.Write{Op: txn.OpAdd, Value: txn.Number(delta)}, expiry)
}

// Append appends to the value of a key at the commit, like [Client.Append]. What [Txn.Add] says
// about reads applies here, too.
func (t *Txn) Append(ctx context.Context, key string, suffix []byte) error {
	return t.operate(ctx, "append", key, txn.Write{Op: txn.OpAppend, Value: suffix})
}

// PutIfAbsent sets the value of a key at the commit. If the key exists then, the commit fails with
// [ErrConditionFailed], and the whole transaction has no effect. If several operations of a
// transaction fail, [Error.Key] names the first in the order of the calls, with any number of
// shards. That also holds if the failure shows before the commit, because a later call reads or
// writes the key of an operation.
func (t *Txn) PutIfAbsent(ctx context.Context, key string, value []byte, opts ...PutOption) error {
	return t.operate(ctx, "put", key, txn.Write{Op: txn.OpIfAbsent, Value: value}, opts...)
}

// CompareAndSwap sets a key to next at the commit. If its value is not old then, the commit fails
// with [ErrConditionFailed], and the whole transaction has no effect. Nil values mean the same as
// for [Client.CompareAndSwap].
func (t *Txn) CompareAndSwap(ctx context.Context, key string, old, next []byte, opts ...PutOption) error {
	return t.operate(ctx, "cas", key, compareAndSwap(old, next), opts...)
}

// operate validates a write and adds it. If that fails, so does the commit.
func (t *Txn) operate(ctx context.Context, op, key string, w txn.Write, opts ...PutOption) error {
	if err := t.checkWithKey(ctx, op, key); err != nil {
		return t.failWrite(err)
	}
	if t.readOnly {
		return t.failWrite(newError(op, key, ErrReadOnly, errors.New("use Update to write")))
	}
	if err := t.c.checkWrite(op, key, &w, opts); err != nil {
		return t.failWrite(err)
	}
	if !t.bulk.adopts(key, w.Value) {
		w.Value, w.Old = bytes.Clone(w.Value), bytes.Clone(w.Old)
	}
	return t.write(ctx, op, key, w)
}

// Operate adds a write with any operation.
func (t txnExtras) Operate(ctx context.Context, key string, w txn.Write) error {
	return t.operate(ctx, "put", key, w)
}

// Fail lets the commit fail with err, as after a write that has failed. It returns err.
func (t txnExtras) Fail(err error) error { return t.failWrite(err) }

// write adds a write. If the key has one already, it combines them. For that it reads the key if
// the result depends on it.
func (t *Txn) write(ctx context.Context, op, key string, w txn.Write) error {
	e := t.entry(key)
	if err := t.bulk.chargeWrite(e, &w); err != nil {
		return t.failWrite(err)
	}
	if !e.written {
		if err := t.grow(op, key, txn.Size{Entries: 1, KeyBytes: len(key), ValueBytes: len(w.Value)}); err != nil {
			return err
		}
		t.order.place(e)
		e.written, e.write = true, w
		return nil
	}
	both, why, ok := e.write.Then(&w)
	if !ok {
		if err := t.fetch(ctx, "get", key); err != nil {
			return err
		}
		e = t.find(key)
		e.needsVersion = true // the result keeps the expiry
		now, exists, earlier := e.now()
		if earlier != 0 {
			return t.failWrite(t.failRead(ctx, op, key, earlier))
		}
		both, why = w.Evaluate(now, exists, e.expiry())
	}
	if why != 0 {
		return t.failWrite(t.failBeforeCommit(ctx, t.order.last, withBounds(operationError(op, key, why), w)))
	}
	if err := t.grow(op, key, txn.Size{ValueBytes: len(both.Value) - len(e.write.Value)}); err != nil {
		return err
	}
	if both.Relative() {
		t.order.combine(e, &w)
	}
	e.write = both
	return nil
}

// grow counts what a write or a requirement adds to the commit. It fails the transaction beyond a
// limit, so that the buffer cannot grow without a bound. The meter of the Redis server does that
// for its transactions, whose scripts may hold more for a while.
func (t *Txn) grow(op, key string, by txn.Size) error {
	size := txn.Size{Entries: t.size.Entries + by.Entries, KeyBytes: t.size.KeyBytes + by.KeyBytes, ValueBytes: t.size.ValueBytes + by.ValueBytes}
	if err := size.Check(); err != nil && t.bulk.meter == nil {
		return t.failWrite(tooLarge(op, key, err))
	}
	t.size = size
	return nil
}

// commit commits the transaction.
func (t *Txn) commit(ctx context.Context) (err error) {
	for again := true; again; {
		again, err = t.firstFailure(ctx, t.contention.sendWrites(ctx, t.sender(), &t.buffer))
	}
	if hasKind(err, ErrConditionFailed, ErrNotNumber, ErrTooLarge, ErrDenied) && t.hasRead() && (t.hasWritten() || t.hasRequired()) {
		// The key or the argument of the write may follow from a value that is outdated.
		if failed := t.validateAborted(ctx); failed != nil && !hasKind(failed, ErrTooLarge, ErrDenied) {
			return unvalidated(failed, err.Error())
		}
	}
	if e, ok := asError(err); ok {
		_ = t.explainBounds(e) // it is a part of err
	}
	t.committed = err == nil
	return err
}

// validateAborted validates the reads after a commit has failed. Its own locks may still be in the
// way, so it waits for them with a read, once for each shard.
func (t *Txn) validateAborted(ctx context.Context) error {
	for waited := map[int64]bool{}; ; {
		err := t.send(ctx, false)
		conflict, _ := asError(err)
		if !isConflict(err) || waited[conflict.Shard] {
			return err
		}
		if e := t.find(conflict.Key); e == nil || !e.written {
			return err
		}
		waited[conflict.Shard] = true
		if k, err := t.c.readKeys(ctx, Op{Name: "commit"}, txn.ReadOptions{}, []string{conflict.Key}); err == nil {
			t.c.conn.Release(k)
		}
	}
}

// send sends what the transaction has read and, if writes is set, what it writes.
func (t *Txn) send(ctx context.Context, writes bool) error {
	return t.contention.send(ctx, t.sender(), &t.buffer, writes)
}

func (t *Txn) sender() sender { return sender{c: t.c, stamp: t.stamp, large: t.bulk.meter != nil} }

// Sum returns the number that [Txn.Add] has made of a key. Only the commit determines it, so call
// Sum after [Txn.Commit] or [Client.Update] has succeeded. A call before the commit makes the
// transaction fail with [ErrInvalid]. To use the sum within the transaction, call [Txn.Get].
//
// If the commit has returned an error, or the transaction has written no number there, Sum returns
// 0.
func (t *Txn) Sum(key string) int64 {
	if !t.done {
		_ = t.failWrite(newError("sum", key, ErrInvalid, errEarlySum))
	}
	e := t.find(key)
	if !t.committed || e == nil || !e.written {
		return 0
	}
	n, _ := txn.ParseNumber(e.write.Value)
	return n
}

var errEarlySum = errors.New("Sum was called before the commit, which determines the sum: call it afterwards, " +
	"or use Get after the addition to read the sum within the transaction")

// operationError returns the error for an operation that cannot be executed.
func operationError(op, key string, why txn.Failure) *Error {
	switch why {
	case txn.FailureCondition:
		return newError(op, key, ErrConditionFailed, nil)
	case txn.FailureNumber:
		return newError(op, key, ErrNotNumber, nil)
	case txn.FailureOverflow, txn.FailureTooLarge:
		return newError(op, key, ErrTooLarge, errors.New(why.String()))
	}
	return newError(op, key, ErrInvalid, errors.New(why.String()))
}
