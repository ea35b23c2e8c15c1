// Package assume lets a transaction of the Redis server go on with assumed values, and read the
// keys later, all in one round trip. Programs must not rely on it. Package client sets the
// variables, and each tx is a *client.Txn. A nil value means that the key does not exist.
package assume

import "context"

var (
	// Known reports whether the transaction answers a read of the key by itself.
	Known func(tx any, key string) bool

	// Written reports whether the transaction writes the key. It also works after the commit.
	Written func(tx any, key string) bool

	// Value makes the transaction answer reads of a key that is not known with a value that never
	// expires. The transaction may commit only after Read, and only if Holds is true.
	Value func(tx any, key string, value []byte)

	// Read replaces assumed values by the true ones. It leaves out keys whose values do not fit
	// into one answer.
	Read func(ctx context.Context, tx any, keys []string) error

	// Holds reports whether the transaction has read the key, and Value would have given it the
	// same answers.
	Holds func(tx any, key string, value []byte) bool

	// Each calls fn for each known key of a committed transaction, with its last value.
	Each func(tx any, fn func(key string, value []byte))
)
