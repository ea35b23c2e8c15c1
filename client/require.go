package client

import (
	"context"
	"errors"

	"github.com/anodekv/anode/txn"
)

// Require lets the transaction commit only if a key has a version then. With the version 0, the key
// must not exist. Otherwise the commit fails with [ErrConditionFailed], and the whole transaction
// has no effect. What [Txn.PutIfAbsent] says about several operations applies here, too.
//
// The shard compares the version, so the transaction neither fetches the value nor writes the key.
// Like a read, Require needs the permission to read the key, and waits for its writers.
//
// Call it before you write the key. Afterwards the key has no version until the commit, so the
// condition is false, unless it asks for the absence of a key that the transaction has deleted. In
// a [Client.View], Require looks the key up, and fails at once.
func (t *Txn) Require(ctx context.Context, key string, version Version) error {
	const op = "require"
	if err := t.checkWithKey(ctx, op, key); err != nil {
		return t.failWrite(err)
	}
	if version < 0 {
		return t.failWrite(newError(op, key, ErrInvalid, errors.New("a version cannot be negative")))
	}
	var holds bool
	switch e := t.find(key); {
	case e != nil && e.written:
		holds = e.write.Delete && version == 0
	case t.readOnly || t.at != 0: // it may read the past, and no command can evaluate that
		stored, err := t.fetchStored(ctx, []string{key}, true)
		if err != nil {
			return t.failWrite(err)
		}
		holds = stored[0].Version == version
	default:
		if err := t.grow(op, key, txn.Size{Entries: 1, KeyBytes: len(key)}); err != nil {
			return err
		}
		t.order.require(key, version)
		return nil
	}
	if holds {
		return nil
	}
	return t.failWrite(t.failBeforeCommit(ctx, t.order.last, newError(op, key, ErrConditionFailed, nil)))
}
