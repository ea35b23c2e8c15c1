package client

import (
	"context"
	"iter"
)

// Reader has the reads that a [*Txn] and a [*Snapshot] have in common. A function that takes a
// Reader works in an Update, in a View and on a snapshot. The methods of [Txn] describe them.
type Reader interface {
	// Get returns the value of a key, or [ErrNotFound].
	Get(ctx context.Context, key string) ([]byte, error)
	// GetAll returns the values of several keys, and nil for those that do not exist.
	GetAll(ctx context.Context, keys ...string) ([][]byte, error)
	// Lookup is Get with the version and the expiry.
	Lookup(ctx context.Context, key string) (Pair, error)
	// LookupAll is GetAll with the versions and the expiries.
	LookupAll(ctx context.Context, keys ...string) ([]Pair, error)
	// Scan returns the keys of a range in order.
	Scan(ctx context.Context, opts ScanOptions) iter.Seq2[Pair, error]
	// Count returns how many keys Scan would return.
	Count(ctx context.Context, of ScanOptions) (int64, error)
}

var (
	_ Reader = (*Txn)(nil)
	_ Reader = (*Snapshot)(nil)
)
