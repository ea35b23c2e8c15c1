package client

import (
	"context"

	"github.com/anodekv/anode/internal/client/conn"
)

// UpdateValue is [Client.Update] for functions with a result. It returns the result of the attempt
// that was committed, or the zero value and an error.
func UpdateValue[T any](ctx context.Context, c *Client, fn func(ctx context.Context, tx *Txn) (T, error), opts ...Option) (T, error) {
	return withValue(ctx, c, "update", false, fn, opts)
}

// ViewValue is [Client.View] for functions with a result.
func ViewValue[T any](ctx context.Context, c *Client, fn func(ctx context.Context, tx *Txn) (T, error), opts ...Option) (T, error) {
	return withValue(ctx, c, "view", true, fn, opts)
}

func withValue[T any](ctx context.Context, c *Client, op string, readOnly bool, fn func(context.Context, *Txn) (T, error), opts []Option) (T, error) {
	var v, zero T
	if fn == nil {
		return zero, c.run(ctx, op, readOnly, nil, opts)
	}
	err := c.run(ctx, op, readOnly, func(ctx context.Context, tx *Txn) (err error) {
		v, err = fn(ctx, tx)
		return err
	}, opts)
	if err != nil {
		return zero, err
	}
	return v, nil
}

// GetMulti returns the values of several keys, in the same order. It asks all shards at once. The
// value of a key that does not exist is nil.
//
// Each value is what [Client.Get] would return. The keys of one shard are read atomically, but keys
// of different shards are not. If that matters, use [Client.View] and [Txn.GetAll], which may take
// a second round trip. One call can read up to 1024 keys of each shard. If there are more, it fails
// with [ErrTooLarge], unless keys have moved between shards: then it reads them in a transaction.
func (c *Client) GetMulti(ctx context.Context, keys ...string) ([][]byte, error) {
	for _, key := range keys {
		if err := c.checkKey("get", key); err != nil {
			return nil, err
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	values, err := c.getMulti(ctx, keys)
	// The values may not fit into one answer. So many keys may have worked with more shards.
	if hasKind(err, ErrTooLarge) && (c.checkRead(keys) == nil || c.conn.Layout().ChangedSince(1)) {
		return ViewValue(ctx, c, func(ctx context.Context, tx *Txn) ([][]byte, error) { return tx.GetAll(ctx, keys...) })
	}
	return values, err
}

func (c *Client) getMulti(ctx context.Context, keys []string) ([][]byte, error) {
	if err := c.checkRead(keys); err != nil {
		return nil, err
	}
	k, err := c.read(ctx, "get", conn.ReadOptions{Linearizable: true}, keys...)
	if err != nil {
		return nil, err
	}
	defer c.conn.Release(k)
	values := make([][]byte, len(keys))
	for i, v := range k.Done.Values {
		values[i] = valueOrNil(v.Value, v.Found)
	}
	return values, nil
}

// valueOrNil returns a value as the API does for several keys: nil for a key that does not exist,
// and an empty slice for an empty value.
func valueOrNil(value []byte, exists bool) []byte {
	switch {
	case !exists:
		return nil
	case value == nil:
		return []byte{}
	}
	return value
}
