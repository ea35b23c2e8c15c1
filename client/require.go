package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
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
//
// The commit fails with [ErrUnsupported] if the key's shard is below feature level 18.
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

// checkRequirements returns an error unless the shards of some requirements can evaluate them. An
// older node would report a conflict, for ever.
func checkRequirements(ctx context.Context, c *Client, l *slots.Layout, all []condition) error {
	var below []wire.ShardID
	for _, r := range all {
		if g, owned := l.Of([]byte(r.key)); owned && !slices.Contains(below, g) && c.conn.Level(g) < feature.Gate {
			below = append(below, g)
		}
	}
	if len(below) == 0 {
		return nil
	}
	// The client may not know their levels yet, or these may have risen.
	slices.Sort(below)
	if _, err := c.timestampAt(ctx, "commit", l, below); err != nil {
		return err
	}
	for _, g := range below {
		if level := c.conn.Level(g); level < feature.Gate {
			return &Error{Op: "commit", Shard: int64(g), Kind: ErrUnsupported, Cause: fmt.Errorf("Require needs feature level %d, and the shard "+
				"is at level %d: upgrade and start all its nodes, and check feature-level in their config files", feature.Gate, level)}
		}
	}
	return nil
}

// blameLevel corrects the error of a commit with requirements that a leader has refused as
// malformed. After a loss of data, a shard can be at a lower level than the client knows.
func blameLevel(err error) {
	if o, ok := errors.AsType[Obstacle](err); ok && o.Reason == txn.ReasonMalformed {
		e, _ := asError(err)
		e.Kind = ErrUnsupported
	}
}
