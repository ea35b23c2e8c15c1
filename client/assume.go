package client

import (
	"bytes"
	"context"
	"slices"

	"github.com/anodekv/anode/client/internal/assume"
	"github.com/anodekv/anode/txn"
)

// This file implements package assume, which describes the functions.

func init() {
	assume.Known = func(tx any, key string) bool {
		e := tx.(*Txn).find(key)
		return e != nil && e.known()
	}
	assume.Written = func(tx any, key string) bool {
		e := tx.(*Txn).find(key)
		return e != nil && e.written
	}
	assume.Value = func(tx any, key string, value []byte) {
		e := tx.(*Txn).entry(key)
		e.read, e.found, e.value = true, value != nil, value
	}
	assume.Read = func(ctx context.Context, tx any, keys []string) error { return tx.(*Txn).readAssumed(ctx, keys) }
	assume.Holds = func(tx any, key string, value []byte) bool {
		e := tx.(*Txn).find(key)
		return e != nil && e.read && e.found == (value != nil) && bytes.Equal(e.value, value) && (e.expires == 0 || !e.needsVersion)
	}
	assume.Each = func(tx any, fn func(string, []byte)) {
		for entries := tx.(*Txn).entries; len(entries) > 0; entries = entries[1:] {
			if e := &entries[0]; e.known() {
				value, exists, _ := e.now()
				fn(e.key, valueOrNil(value, exists))
			}
		}
	}
}

func (t *Txn) readAssumed(ctx context.Context, keys []string) error {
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
