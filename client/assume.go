package client

import (
	"bytes"
	"context"
	"slices"

	"github.com/anodekv/anode/txn"
)

// This file implements extra.Assumptions.

func (t linkedTxn) Known(key string) bool {
	e := t.find(key)
	return e != nil && e.known()
}

func (t linkedTxn) Assume(key string, value []byte) { t.recordAssumed(key, value) }

func (t linkedTxn) Holds(key string, value []byte) bool {
	e := t.find(key)
	return e != nil && e.read && e.found == (value != nil) && bytes.Equal(e.value, value) && (e.expires == 0 || !e.needsVersion)
}

func (t linkedTxn) EachKnown(fn func(string, []byte)) {
	for i := range t.entries {
		if e := &t.entries[i]; e.known() {
			value, exists, _ := e.now()
			fn(e.key, valueOrNil(value, exists))
		}
	}
}

func (t linkedTxn) ReadAssumed(ctx context.Context, keys []string) error {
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
