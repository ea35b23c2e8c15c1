package client

import (
	"context"
	"errors"
)

// The size of a batch of [Client.Walk].
const (
	usualBatchKeys = 256
	maxBatchKeys   = 10_000
	batchBytes     = 1 << 20
)

// Walk calls fn for the keys of a range, one batch after the other, each in a [Client.Update] of
// its own. Use it for a backfill or a migration that is too large for one transaction. Its
// scans conflict only with the writers of the present batch, and delay no others.
//
// Here the Limit is the number of keys in a batch: 256 by default, and at most 10,000. A batch also
// ends after 1 MiB of keys and values. It is never empty. The options apply to each batch. As with
// Update, fn can be retried, and then gets the present keys and values of its batch.
//
// A key that exists during the whole call is in exactly one committed batch. A key that is added
// meanwhile, even by fn, is in one only if it lies ahead, and not beyond the last key that the
// range had at the beginning.
//
// Walk ends at the first error. It returns the last key of its last committed batch, or After if
// there is none. To resume, pass that key as After. If the error is an [ErrOutcomeUnknown], or fn
// has failed after its own [Txn.Commit], the next batch may have committed, too. So if fn is not
// idempotent, or to resume after a crash, let fn write the last key of its batch to a key outside
// the range, and resume after that.
func (c *Client) Walk(ctx context.Context, of ScanOptions, fn func(ctx context.Context, tx *Txn, batch []Pair) error, opts ...Option) (last string, _ error) {
	const op = "walk"
	if fn == nil {
		return of.After, newError(op, "", ErrInvalid, errors.New("there is no function to run"))
	}
	if _, err := parseOptions(op, false, opts); err != nil {
		return of.After, err
	}
	if of.Limit <= 0 {
		of.Limit = usualBatchKeys
	}
	of.Limit = min(of.Limit, maxBatchKeys)
	w := walker{c: c, of: of, fn: fn, opts: opts, last: of.After}
	_, err := observe(ctx, c, Op{op, of.Prefix}, func(ctx context.Context, _ *Result) (struct{}, error) {
		return struct{}{}, w.run(ctx)
	})
	return w.last, err
}

// walker is one call of [Client.Walk].
type walker struct {
	c    *Client
	of   ScanOptions
	fn   func(context.Context, *Txn, []Pair) error
	opts []Option
	last string // of the committed batches
}

// run fixes the range of each batch before its transaction. So that transaction scans nothing else,
// and neither its turn nor its locked snapshot reaches the rest of the range.
func (w *walker) run(ctx context.Context) error {
	rest, err := w.occupied(ctx)
	if err != nil {
		return err
	}
	for rest.start < rest.end {
		cur, err := w.listing(rest, w.of.Limit, w.of.Reverse)
		if err != nil {
			return err
		}
		part, err := cur.skip(ctx, w.of.Limit)
		if err != nil {
			return err
		}
		if part, err = w.commitBatch(ctx, part); err != nil {
			return err
		}
		rest = rest.after(part, w.of.Reverse)
	}
	return nil
}

// occupied returns the range of the walk up to its present last key, or an empty range. So the walk
// ends although writers append keys, and does not conflict with them.
func (w *walker) occupied(ctx context.Context) (keyRange, error) {
	whole, err := w.c.newCursor(&w.of, readTime{})
	if err != nil {
		return keyRange{}, err
	}
	cur, err := w.listing(rangeOf(whole), 1, !w.of.Reverse)
	if err != nil {
		return keyRange{}, err
	}
	last, err := cur.peek(ctx)
	if last == nil {
		return keyRange{}, err
	}
	return rangeOf(whole).through(string(last.Key), w.of.Reverse), nil
}

// listing returns a cursor for the first n present keys of a range. It is no part of a transaction.
func (w *walker) listing(r keyRange, n int, reverse bool) (*cursor, error) {
	of := ScanOptions{Prefix: w.of.Prefix, Limit: n, Reverse: reverse, KeysOnly: true}
	cur, err := w.c.newCursor(of.within(r), readTime{})
	if err == nil {
		cur.unvalidated = true
	}
	return cur, err
}

// commitBatch runs the function for the first keys of a range, and returns the part that is done.
// That is less than the range if the values are large, or keys have been added.
func (w *walker) commitBatch(ctx context.Context, r keyRange) (done keyRange, _ error) {
	var last string
	err := w.c.Update(ctx, func(ctx context.Context, tx *Txn) error {
		batch, full, err := w.readBatch(ctx, tx, r)
		done, last = r, w.last
		if err != nil || len(batch) == 0 {
			return err
		}
		last = batch[len(batch)-1].Key
		if full {
			done = r.through(last, w.of.Reverse)
		}
		return w.fn(ctx, tx, batch)
	}, w.opts...)
	if err == nil {
		w.last = last
	}
	return done, err
}

// readBatch returns the first pairs of a range, and whether they fill a batch.
func (w *walker) readBatch(ctx context.Context, tx *Txn, r keyRange) (batch []Pair, full bool, _ error) {
	bytes := 0
	for pair, err := range tx.Scan(ctx, *w.of.within(r)) {
		if err != nil {
			return nil, false, err
		}
		batch, bytes = append(batch, pair), bytes+len(pair.Key)+len(pair.Value)
		if bytes >= batchBytes || len(batch) == w.of.Limit {
			return batch, true, nil
		}
	}
	return batch, false, nil
}
