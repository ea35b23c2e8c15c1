package client

import (
	"context"

	"github.com/anodekv/anode/txn"
)

// A turn that insists must have a range before a scan reads it. But a scan with a limit, or a loop
// that breaks, needs only the first keys. A turn at its whole range would stop all writers of a
// table for one batch. So such a scan first looks how far its next keys reach, and then extends the
// turn that far and reads them. If they do not suffice, it repeats that with more keys.

// partGrowth is the factor by which each further part has more keys. So a scan of a large range
// needs few extensions of its turn.
const partGrowth = 4

// mustExtendFor reports whether the turn insists, and lacks a part of the range of a cursor.
func (n *contention) mustExtendFor(cur *cursor) bool {
	if n.turn == nil || !n.turn.insists {
		return false
	}
	for of, r := range cur.spans(true) {
		if !n.turn.covers(of, r) {
			return true
		}
	}
	return false
}

// scanInParts is [Txn.scan] for a range that the turn does not have yet.
func (t *Txn) scanInParts(ctx context.Context, opts ScanOptions, rest keyRange, yield func(Pair, error) bool) error {
	keys := firstPage
	if opts.Limit > 0 {
		keys = opts.Limit
	}
	for ; rest.start < rest.end; keys *= partGrowth {
		part, err := t.firstKeys(ctx, opts, rest, keys)
		if err != nil {
			t.failed = err
			return err
		}
		if more, err := t.walkPart(ctx, &opts, part, &scanPart{}, yield); !more {
			return err
		}
		rest = rest.after(part, opts.Reverse)
	}
	return nil
}

// firstKeys returns the part of a range that has its first n keys at present. That is no read of
// the transaction.
func (t *Txn) firstKeys(ctx context.Context, opts ScanOptions, r keyRange, n int) (keyRange, error) {
	if n > txn.MaxEntries { // no transaction can write more, so this is no batch
		return r, nil
	}
	opts.Limit, opts.KeysOnly = n, true
	cur, err := t.c.newCursor(opts.within(r), t.readTime)
	if err != nil {
		return r, err
	}
	cur.turn = t.contention.turn
	return cur.skip(ctx, n)
}
