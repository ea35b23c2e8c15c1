package client

import (
	"bytes"
	"context"
	"slices"

	"github.com/anodekv/anode/txn"
)

// Assumptions let a transaction of the Redis server go on with guessed values, and read the keys
// later, all in one round trip. A nil value means that the key does not exist.

// Known reports whether the transaction can answer a read of the key without asking a shard.
func (t txnExtras) Known(key string) bool {
	e := t.find(key)
	return e != nil && e.known()
}

// Assume makes the transaction answer reads of an unknown key with a value that never expires. The
// transaction may commit only after ReadAssumed, and only if Holds is true.
func (t txnExtras) Assume(key string, value []byte) { t.recordAssumed(key, value) }

// Holds reports whether the transaction has read the key, and Assume would have given it the same
// answers.
func (t txnExtras) Holds(key string, value []byte) bool {
	e := t.find(key)
	return e != nil && e.read && e.found == (value != nil) && bytes.Equal(e.value, value) && (e.expires == 0 || !e.needsVersion)
}

// EachKnown calls fn for each known key of a committed transaction, with its last value.
func (t txnExtras) EachKnown(fn func(string, []byte)) {
	for i := range t.entries {
		if e := &t.entries[i]; e.known() {
			value, exists, _ := e.now()
			fn(e.key, valueOrNil(value, exists))
		}
	}
}

// ReadAssumed replaces assumed values by the true ones. It leaves out keys whose values do not fit
// into one answer.
func (t txnExtras) ReadAssumed(ctx context.Context, keys []string) error {
	for _, key := range keys {
		t.find(key).read = false
	}
	for part := range slices.Chunk(keys, txn.MaxReadKeys) {
		if t.failed != nil {
			break
		}
		if err := t.readChunk(ctx, "get", t.howToRead(ctx, "get", part), part); !hasKind(err, ErrTooLarge) {
			t.failed = err
		}
	}
	return t.failed
}
